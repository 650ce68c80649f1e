/**
 * Distinguishes the source from the target in a migration in place (CUT-15). Both have the same
 * path, and in a compaction also the same URIs. The answer comes from the disk and not from the
 * record, because a step may have been interrupted, and the disk may have been restored.
 *
 * The directory at the path is the copy whose parked name is vacant. If both names are vacant, the
 * stamp decides. If both are taken, the directory is neither copy.
 */
import { inPlaceContractVersion } from '../../../core/ids.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isSame, parkedUris } from '../fences/parking.ts';
import { parkedName } from '../fences/path-fence.ts';
import { stampOf } from '../record/generation-stamp.ts';
import { copiesOf, type Copy, type Migration } from './copies.ts';
import { resultsOf } from './migration-history.ts';

interface Site {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly migration: Migration;
}

export function isInPlace({ input }: Migration): boolean {
  return input.contractVersion === inPlaceContractVersion;
}

/** Whether the record's primary is the copy `to`. */
export function isOnTarget({ primary }: BindingRecord, migration: Migration): boolean {
  const { ref } = copiesOf(migration).to;
  return isSame(primary, ref) && (!isInPlace(migration) || primary.parkedTag === ref.parkedTag);
}

export function primaryCopy(record: BindingRecord, migration: Migration): Copy<'from' | 'to'> {
  return copiesOf(migration)[isOnTarget(record, migration) ? 'to' : 'from'];
}

/**
 * The copy whose directory is at the path. `stranger` means that both copies are parked, so a node
 * or a restore has created the directory. Null if no directory is there.
 */
export async function copyAt(site: Site, path: string): Promise<'from' | 'to' | 'stranger' | null> {
  const { files, migration } = site;
  const { from, to } = copiesOf(migration);
  const isDirectory = async (name: string) => (await files.stat(name))?.kind === 'directory';
  if (!(await isDirectory(path))) return null;
  const isFromParked = await isDirectory(parkedName(path, from.tag));
  const isToParked = await isDirectory(parkedName(path, to.tag));
  if (isFromParked) return isToParked ? 'stranger' : 'to';
  return !isToParked && (await isStamped(site, to)) ? 'to' : 'from';
}

/**
 * Whether the directory at the path is the copy with this tag. Unless the migration is in place,
 * any directory at the path counts.
 */
export async function isAtPath(site: Site, path: string, tag: string): Promise<boolean> {
  const { files, migration } = site;
  if (!isInPlace(migration)) return (await files.stat(path))?.kind === 'directory';
  return (await copyAt(site, path)) === (tag === copiesOf(migration).to.tag ? 'to' : 'from');
}

/**
 * Whether `to` has its stamp. A copy is stamped before it takes the path, with a higher generation
 * than any older copy.
 */
async function isStamped(site: Site, to: Copy<'to'>): Promise<boolean> {
  const { families, migration } = site;
  const { proof } = migration;
  const admitted = resultsOf(migration, 'admit').find(({ info }) => info.from === to.tag);
  const least = admitted ? Number(admitted.info.generation) : proof && proof.generation + 1;
  if (least === null) return false;
  // If the copy has several directories, the directory with the stamp may be parked already.
  for (const uris of [to.uris, parkedUris(families, to.uris, to.tag)]) {
    const stamp = await stampOf({ ...site, uris }).catch(() => null);
    if (stamp !== null && stamp.generation >= least) return true;
  }
  return false;
}
