/** Stands in for an operator without Linux, and for arm64. Debian has qemu-user-static. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { lockedArchive, lockedPackages } from '../../../remote/runtime/locked-packages.ts';
import { productCache } from '../../../worker/dev/product-cache.ts';
import { mirrorVariables } from '../../remote/mirror.ts';
import { registryEnvironment } from '../../setup/process-environment.ts';
import { findOnPath } from '../../setup/toolchain.ts';
import type { Machine } from './machine.ts';
import type { Network } from './network.ts';

const qemu = findOnPath('qemu-aarch64-static') ?? '';
const libraries = '/usr/aarch64-linux-gnu';

export const canEmulate: boolean = qemu !== '' && existsSync(libraries);

async function run(cwd: string, script: string): Promise<void> {
  await promisify(execFile)('bash', ['-euc', script], { cwd, env: registryEnvironment() });
}

/**
 * Returns the prefix of a command that finds only `ssh`, `sh` and bsdtar, an empty /proc, no
 * `libc.so.6` and an empty cache. It needs a mount namespace of its own.
 * @param as a further prefix, which may still use Linux's tools
 */
export async function withoutLinux({ operator }: Network, as: string[] = []): Promise<string[]> {
  const [tools, shim] = [join(operator.directory, 'tools'), join(operator.directory, 'shim.so')];
  await mkdir(tools);
  for (const [name, program] of Object.entries({ ssh: 'ssh', sh: 'sh', tar: 'bsdtar' }))
    await symlink(findOnPath(program) ?? program, join(tools, name));
  await run('.', `cc -shared -fPIC -o ${shim} test/e2e/machines/other-system.c`);
  const cache = `QUORUMSHIFT_CACHE=${operator.directory}/cache`;
  // The Linux builds of Temporal's server and of its SDK each need one file there.
  const emptyProc = `memory=$(cat /proc/meminfo); mount -t tmpfs none /proc
    echo "$memory" >/proc/meminfo; mkdir /proc/self; ln -s ${process.execPath} /proc/self/exe`;
  const noProc = ['sh', '-ec', `${emptyProc}; exec "$@"`, 'sh'];
  return [...noProc, ...as, 'env', `PATH=${tools}`, `LD_PRELOAD=${shim}`, cache];
}

/** Has the builds of npm's `node-linux-*` under the official names, and the native packages. */
async function mirrorDirectory(): Promise<string> {
  const { version } = process;
  const directory = join(productCache(process.env), `test-mirror-${version}`);
  if (!existsSync(directory)) {
    const scratch = await mkdtemp(`${directory}-`);
    await run(
      scratch,
      `mkdir -p dist/${version}
      for arch in x64 arm64; do
        name=node-${version}-linux-$arch
        tar xf "$(npm pack --silent node-linux-$arch@${version.slice(1)})"
        mv package $name
        tar c $name | gzip -1 >dist/${version}/$name.tar.gz
      done
      rm -r *.tgz *-x64
      cd dist/${version}
      sha256sum node-* >SHASUMS256.txt`,
    );
    await rename(scratch, directory);
  }
  const env = { ...registryEnvironment(), QUORUMSHIFT_CACHE: directory };
  for (const locked of lockedPackages())
    if (/^@(?!swc).*linux-(x64|arm64)(-gnu)?$/.test(locked.name))
      await lockedArchive(locked, { env, say: () => {} });
  return directory;
}

/** Starts a mirror on the operator's loopback. @returns its variables, and empty caches */
export async function mirrorFor(network: Network): Promise<Record<string, string>> {
  const { operator } = network;
  const main = [process.execPath, resolve('dist/test/remote/mirror.js'), await mirrorDirectory()];
  const [program, ...args] = operator.command(...main, '0');
  const child = spawn(program, args);
  network.endWithIt(child);
  const [url] = (await once(child.stdout, 'data')) as [Buffer];
  return {
    ...mirrorVariables(url.toString().trim()),
    QUORUMSHIFT_CACHE: join(operator.directory, 'cache'),
    npm_config_cache: join(operator.directory, 'npm'),
  };
}

/**
 * Installs this build for arm64 on the operator's computer. A user namespace has a `binfmt_misc` of
 * its own since Linux 6.7, so that Node can start itself again, and nothing changes outside.
 */
export async function arm64Installation({
  operator,
}: Network): Promise<{ prefix: string[]; node: string; bin: string }> {
  const directory = join(operator.directory, 'arm64');
  const copied = 'package.json package-lock.json bin dist examples worker';
  await run(
    '.',
    `mkdir ${directory}; cp -r ${copied} ${directory}; cd ${directory}
    npm ci --omit=dev --ignore-scripts --no-audit --cpu=arm64 --libc=glibc
    mkdir lib; ln -s ${libraries}/lib lib/aarch64-linux-gnu; ln -s ${libraries}/lib/ld-linux* lib`,
  );
  const register = `. ${resolve('test/e2e/machines/emulate-arm64.sh')} ${qemu}; exec "$@"`;
  const namespaces = ['unshare', '--map-root-user', '--mount', '--uts'];
  // With QEMU's own prefix for libraries, opening "/" would open that prefix.
  const overlay = `mount -t overlay -o lowerdir=${directory}/lib:/usr/lib none /usr/lib`;
  const named = `hostname arm-laptop; ${overlay}; ${register}`;
  return {
    prefix: [...namespaces, 'bash', '-ec', named, 'bash'],
    node: join(await mirrorDirectory(), `node-${process.version}-linux-arm64/bin/node`),
    bin: join(directory, 'bin/quorumshift.mjs'),
  };
}

/** The paths to share with machines for {@link turnIntoArm64}. */
export const emulator = (): Record<string, string> => ({
  '/srv/qemu': qemu,
  '/srv/emulate-arm64.sh': resolve('test/e2e/machines/emulate-arm64.sh'),
  '/usr/lib/aarch64-linux-gnu': `${libraries}/lib`,
});

/** Reboots it as a machine that reports arm64 and runs its programs, besides its own. */
export async function turnIntoArm64(machine: Machine): Promise<void> {
  await machine.write('/usr/local/bin/uname', '#!/bin/sh\n/bin/uname "$@" | sed s/x86_64/aarch64/');
  await machine.run(`
    chmod +x /usr/local/bin/uname
    ln -s aarch64-linux-gnu/ld-linux-aarch64.so.1 /usr/lib/
    touch /etc/emulates-arm64`);
  await machine.reboot();
  await machine.until('test ! -e /run/nologin');
}
