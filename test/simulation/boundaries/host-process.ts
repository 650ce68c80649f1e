/** What the storage host asks about processes: its descriptors, their files, its event loop. */
import type { FamilyRegistry } from '../../../storage/family-registry.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { World } from '../world.ts';

export { describeHolders } from '../../../storage/binding/fences/open-files.ts';

export interface HostProcess {
  readonly families: FamilyRegistry;
  /** Of the files that it has open for writing, and that were removed. */
  unlinkedPaths(): readonly string[];
  /** Runs a child, which ends with the host. */
  withChild(work: (files: FileLayer) => Promise<void>): Promise<void>;
}

/** The host that was started last. */
export const hostProcesses = new WeakMap<World, HostProcess>();

export function hostProcess(): HostProcess {
  const found = hostProcesses.get(World.current);
  if (found === undefined) throw new Error('no storage host was started');
  return found;
}

/** `/proc/self/fd`, of which only these descriptors matter. */
export function readdirSync(): string[] {
  return Object.keys(hostProcess().unlinkedPaths());
}

export function readlinkSync(link: string): string {
  return `${hostProcess().unlinkedPaths()[Number(link.split('/').at(-1))]} (deleted)`;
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
