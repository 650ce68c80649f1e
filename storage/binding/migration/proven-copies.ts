/**
 * Finds the two copies of a proof in place (CUT-9, CUT-15), without the record. Their path does not
 * tell them apart, so the proof names them as they were read: under their parked names. Since then
 * each may have been retired or deleted, or have taken the path.
 */
import type { Side } from '../../../core/migration/losses.ts';
import type { Proof } from '../../../schemas/proof.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readFence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { familiesBetween, sharedPaths } from '../fences/in-place.ts';
import { ownPaths, parkedUris, sameUris } from '../fences/parking.ts';
import { stampOf } from '../record/generation-stamp.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

type Sides<Value> = Readonly<Record<Side, Value>>;

/**
 * Where each copy may be now, or null for one that is gone. Between two families, the caller must
 * still find out which of them the path holds.
 * @returns null unless it is the proof of a migration in place
 */
export async function provenCopies(
  { files, families: all }: Where,
  proof: Proof,
): Promise<Sides<InstanceUris | null> | null> {
  const paths = { source: unparked(all, proof, 'source'), target: unparked(all, proof, 'target') };
  if (sharedPaths(all, paths) === null) return null;
  const where = { files, families: familiesBetween(all, paths) };
  return {
    source: await findCopy(where, { proof, paths }, 'source'),
    target: await findCopy(where, { proof, paths }, 'target'),
  };
}

function unparked(families: FamilyRegistry, proof: Proof, side: Side): InstanceUris {
  const { uris } = proof[side];
  // The parked name is the last part of a path, or the last but one if it encloses the instance.
  const mark = /\.quorumshift-([\w-]+)(?=(\/[^/]+)?$)/;
  const withoutTag = (found: string, tag: string) =>
    tag.startsWith(`${proof.migrationId}-`) ? '' : found;
  return families.familyOf(uris).relocate(uris, (path) => path.replace(mark, withoutTag));
}

async function findCopy(
  { files, families }: Where,
  { proof, paths }: { readonly proof: Proof; readonly paths: Sides<InstanceUris> },
  side: Side,
): Promise<InstanceUris | null> {
  const [uris, parked, id] = [paths[side], proof[side].uris, proof.migrationId];
  // The source of a copy back is the former target, which is never retired.
  const mayBeRetired = sameUris(parked, parkedUris(families, uris, `${id}-source`));
  const retired = mayBeRetired ? [parkedUris(families, uris, `retired-${id}`)] : [];
  for (const aside of [parked, ...retired]) {
    const [first = ''] = ownPaths(families, aside);
    if ((await files.stat(first))?.kind === 'directory') return aside;
  }
  const [path = ''] = ownPaths(families, uris);
  if ((await readFence(files, path)) !== null) return null;
  if (families.familyOf(paths.source) !== families.familyOf(paths.target)) return uris;
  const stamp = await stampOf({ files, families, uris });
  const occupant = stamp !== null && stamp.generation > proof.generation ? 'target' : 'source';
  return occupant === side ? uris : null;
}
