/** Finds a migration's disks, and the files of its source that a trim concerns. */
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { holdsData, vaultDbNames } from '../../storage/binding/fences/vault-db-fence.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { trimmingOf } from '../../storage/trimming.ts';
import type { AgentContext } from '../agent-context.ts';

export interface Disk {
  /** A directory on it. */
  readonly path: string;
  readonly freeBytes: number;
  readonly hasSource: boolean;
}

/** The fullest disk of the target; null if the files are on no disk. */
export async function targetDisk(
  { files, families }: AgentContext,
  { source, target }: { readonly source: InstanceUris; readonly target: InstanceUris },
): Promise<Disk | null> {
  const { diskSpace } = files;
  if (diskSpace === undefined) return null;
  const parentsOf = (uris: InstanceUris): Promise<string[]> =>
    Promise.all(innerPaths(families, uris).map((path) => existingParent(files, path)));
  const deviceOf = async (path: string): Promise<bigint | undefined> =>
    (await files.stat(await files.realPath(path)))?.device;
  const ofSource = await Promise.all((await parentsOf(source)).map(deviceOf));
  const disks: Disk[] = [];
  for (const path of await parentsOf(target)) {
    const { freeBytes } = await diskSpace(path);
    disks.push({ path, freeBytes, hasSource: ofSource.includes(await deviceOf(path)) });
  }
  return disks.toSorted((a, b) => a.freeBytes - b.freeBytes)[0] ?? null;
}

/** The log, if it is a BoltDB file, and those of the other files that exist. */
export async function boltFiles(
  { files, families }: AgentContext,
  uris: InstanceUris,
  others: readonly (string | undefined)[],
): Promise<string[]> {
  const family = families.familyOf(uris);
  const found: string[] = [];
  for (const path of [
    family.name === 'boltdb' ? family.programLock?.(uris) : undefined,
    ...others,
  ]) {
    if (path !== undefined && (await holdsData(files, path))) found.push(path);
  }
  return found;
}

/** Only parked names, at which no node can open a file. */
export async function parkedBoltFiles(
  context: AgentContext,
  migration: Migration,
): Promise<string[]> {
  const { vaultDb, id, mode, direction } = migration;
  const { ref } = copiesOf(migration).original;
  if (mode !== 'stopped' || direction !== 'forward' || ref.parkedTag === null) return [];
  const names = vaultDb === undefined ? null : vaultDbNames(vaultDb, id);
  return boltFiles(context, urisNow(context.families, ref), [names?.parked, names?.retired]);
}

export async function trimmableBytes(
  { files, families }: AgentContext,
  paths: readonly string[],
): Promise<number> {
  return paths.length === 0 ? 0 : trimmingOf(families).trimmableBytes(files, paths);
}
