/**
 * Tells source and target of a migration in place apart (CUT-15). Their path does not, and in a
 * compaction neither do their URIs. The disk is asked and not the record, because a step may have
 * been interrupted, and the disk may have been restored.
 */
import { inPlaceContractVersion } from '../../../core/ids.ts';
import type { Side } from '../../../core/migration/losses.ts';
import type { BindingRecord, MigrationState } from '../../../schemas/binding-record.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isSame, parkedUris } from '../fences/parking.ts';
import { parkedName } from '../fences/path-fence.ts';
import { stampOf } from '../record/generation-stamp.ts';
import { resultsOf } from './migration-history.ts';

interface Site {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly migration: MigrationState;
}

export function isInPlace({ input }: MigrationState): boolean {
  return input.contractVersion === inPlaceContractVersion;
}

/** Whether the record's primary is the record's target. */
export function isOnTarget({ primary }: BindingRecord, migration: MigrationState): boolean {
  const { target } = migration;
  return (
    isSame(primary, target) && (!isInPlace(migration) || primary.parkedTag === target.parkedTag)
  );
}

/**
 * The side, as the record names it, whose directory is at the path. `stranger`: both are parked, so
 * a node or a restore has made it. Null if no directory is there.
 */
export async function occupantOf(site: Site, path: string): Promise<Side | 'stranger' | null> {
  const { files, migration } = site;
  const isDirectory = async (name: string) => (await files.stat(name))?.kind === 'directory';
  if (!(await isDirectory(path))) return null;
  const isSourceParked = await isDirectory(parkedName(path, migration.sourceTag));
  const isTargetParked = await isDirectory(parkedName(path, migration.targetTag));
  if (isSourceParked) return isTargetParked ? 'stranger' : 'target';
  return !isTargetParked && (await hasTargetStamp(site)) ? 'target' : 'source';
}

/** Whether the directory at the path is the copy with this tag. Always so between two paths. */
export async function isAtPath(site: Site, path: string, tag: string): Promise<boolean> {
  const { files, migration } = site;
  if (!isInPlace(migration)) return (await files.stat(path))?.kind === 'directory';
  return (await occupantOf(site, path)) === (tag === migration.targetTag ? 'target' : 'source');
}

/** A target is stamped before it takes the path, with a higher generation than any older copy. */
async function hasTargetStamp(site: Site): Promise<boolean> {
  const { families, migration } = site;
  const { target, targetTag, proof } = migration;
  const admitted = resultsOf(migration, 'admit').find(({ info }) => info.from === targetTag);
  const least = admitted ? Number(admitted.info.generation) : proof && proof.generation + 1;
  if (least === null) return false;
  // Of several directories, the one with the stamp may be parked already.
  for (const uris of [target.uris, parkedUris(families, target.uris, targetTag)]) {
    const stamp = await stampOf({ ...site, uris }).catch(() => null);
    if (stamp !== null && stamp.generation >= least) return true;
  }
  return false;
}
