/** A Debian root with systemd and sshd, from which test/e2e/machines/ boots its machines. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../worker/dev/product-cache.ts';

const run = promisify(execFile);

/** Neither Node nor a compiler, as on a real server. Change the directory's name with the list. */
const packages = 'systemd-sysv,libpam-systemd,dbus,polkitd,curl,iproute2,openssh-server,sudo';
const directoryName = 'machine-root-1';

/** They would change the kernel that the machines share with the tests, or only take time. */
const maskedUnits = [
  'systemd-sysctl.service',
  'systemd-binfmt.service',
  'systemd-modules-load.service',
  'proc-sys-fs-binfmt_misc.automount',
  'console-getty.service',
  'timers.target',
  'e2scrub_reap.service',
];

/** @throws Error if this machine may not make namespaces, or the root is missing */
export async function machineRoot(env: NodeJS.ProcessEnv, install: boolean): Promise<string> {
  const needs = 'ssh -V && ip link add type veth && test -w "$(findmnt -nfo TARGET -t cgroup2)"';
  await run('unshare', ['--net', '--mount', '--pid', '--fork', '--cgroup', 'sh', '-c', needs]);
  const root = join(productCache(env), directoryName);
  if (existsSync(root)) return root;
  if (!install) throw new Error('its root is not built yet');
  await mkdir(productCache(env), { recursive: true });
  const scratch = await mkdtemp(`${root}-`);
  try {
    const built = join(scratch, 'root');
    const args = ['--variant=minbase', `--include=${packages}`, 'bookworm', built];
    // Its mounts end with the namespace, so that a failure leaves none in the directory.
    await run('unshare', ['--mount', 'debootstrap', ...args], { timeout: 1_200_000 });
    for (const unit of maskedUnits)
      await symlink('/dev/null', join(built, 'etc/systemd/system', unit));
    await rename(built, root);
    return root;
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
