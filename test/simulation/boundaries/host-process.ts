/** What the storage host asks about processes: its descriptors, their files, its event loop. */
import type { FamilyRegistry } from '../../../storage/family-registry.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { World } from '../world.ts';

export { describeHolders } from '../../../storage/binding/fences/open-files.ts';

export interface HostProcess {
  /** No other machine has directories of these names. */
  readonly directories: readonly string[];
  readonly families: FamilyRegistry;
  /** Of the files that it has open for writing, and that were removed. */
  unlinkedPaths(): readonly string[];
  /** Runs a child, which ends with the host. */
  withChild(work: (files: FileLayer) => Promise<void>): Promise<void>;
}

/** By machine, the storage host that was started last. */
const started = new WeakMap<World, Map<string, HostProcess>>();

export function noteHostProcess(machine: string, host: HostProcess): void {
  const hosts = started.get(World.current) ?? new Map<string, HostProcess>();
  started.set(World.current, hosts.set(machine, host));
}

/** The parent of a child, whose arguments name one of its directories. */
export function parentOf(args: readonly string[]): HostProcess {
  const found = hostProcesses().find(({ directories }) =>
    directories.some((path) => args.join().includes(path)),
  );
  if (found === undefined) throw new Error('no storage host was started');
  return found;
}

function hostProcesses(): HostProcess[] {
  return [...(started.get(World.current)?.values() ?? [])];
}

function unlinkedPaths(): string[] {
  return hostProcesses().flatMap((host) => host.unlinkedPaths());
}

/** `/proc/self/fd`, of which only these descriptors matter. */
export function readdirSync(): string[] {
  return Object.keys(unlinkedPaths());
}

export function readlinkSync(link: string): string {
  return `${unlinkedPaths()[Number(link.split('/').at(-1))]} (deleted)`;
}

export function lstatSync(): { mode: number } {
  return { mode: 0o700 };
}

/** The Raft process has no files of its own. */
export async function findHolders(): Promise<never[]> {
  return [];
}

export function monitorEventLoopDelay(): object {
  return { enable: zero, disable: zero, reset: zero, percentile: zero, max: 0 };
}

function zero(): number {
  return 0;
}
