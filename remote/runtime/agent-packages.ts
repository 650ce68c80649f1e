/** Chooses the packages that an agent loads, and their files, for the architecture of a server. */
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

import { installation, type Architecture } from './agent-runtime.ts';
import { lockedPackages, type LockedPackage } from './locked-packages.ts';

/** The API, the control store, downloads, the bundler of workflows, and types. */
const unusedPackages = [
  /^(pg|undici|light-my-request|webpack|memfs|unionfs|node-gyp)$/,
  /fastify|-loader$|^@(swc|types)\/|-musl$/,
];

/** Matches sources, and the binaries of other platforms, by their paths in a package. */
export function unusedFiles({ arch, machine }: Architecture): RegExp {
  return new RegExp(
    String.raw`^(node_modules|deps|sdk-core)$|\.(map|[cm]?ts)$|^releases/(?!${machine}-unknown-linux)|^prebuilds/(?!linux-${arch})`,
  );
}

/** Each map is by the package's directory in the upload. */
export interface AgentPackages {
  /** Their directories on this machine, however they were installed. */
  readonly installed: ReadonlyMap<string, string>;
  /** The native packages that this installation lacks. */
  readonly absent: ReadonlyMap<string, LockedPackage>;
}

type Needs = 'dependencies' | 'optionalDependencies' | 'peerDependencies';

export function manifestOf(
  directory: string,
): { version: string } & Partial<Record<Needs, object>> {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as { version: string };
}

export function agentPackages({ arch }: Architecture): AgentPackages {
  const locked = new Map(lockedPackages().map((one) => [one.name, one]));
  const installed = new Map([['.', installation]]);
  const absent = new Map<string, LockedPackage>();
  for (const [place, directory] of installed) {
    for (const [name, found] of dependenciesOf(directory)) {
      const within = (parent: string): string => join(parent, 'node_modules', name);
      const native = locked.get(name);
      if (native && !(native.os.includes('linux') && native.cpu.includes(arch))) continue;
      // libsql is such a package itself, and has its binaries in others.
      const isBinary = native?.os.length === 1;
      if (isBinary && (found === undefined || !hasAddon(found))) absent.set(within('.'), native);
      else if (found !== undefined) {
        let parent = place;
        while (parent !== '.' && !installed.has(within(parent))) parent = dirname(parent);
        const [visible, real] = [installed.get(within(parent)), realpathSync(found)];
        if (visible !== real) installed.set(within(visible === undefined ? '.' : place), real);
      }
    }
  }
  installed.delete('.');
  return { installed, absent };
}

/** Each name, with the directory in which Node would find it. */
function dependenciesOf(directory: string): [string, string | undefined][] {
  const { dependencies, optionalDependencies, peerDependencies } = manifestOf(directory);
  const searched = createRequire(join(directory, 'package.json')).resolve.paths('any') ?? [];
  return Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })
    .filter((name) => !unusedPackages.some((unused) => unused.test(name)))
    .map((name) => [name, searched.map((path) => join(path, name)).find(existsSync)]);
}

function hasAddon(directory: string): boolean {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.some((name) => name.endsWith('.node'));
}
