/**
 * Finds a snapshot file that only the side to be deleted still has (CUT-11). The primary cannot
 * tell by itself: in braft's format, nothing records an unlisted file or the contents of a listed
 * directory, and a listed file may never have been written.
 */
import { messageOf } from '../../core/errors.ts';
import type { BindingRecord, FormerMirror } from '../../schemas/binding-record.ts';
import { ownPaths, parkedUris, urisNow } from '../../storage/binding/fences/parking.ts';
import { retiredTag } from '../../storage/binding/locations/former-location.ts';
import { keepFormer } from '../../storage/binding/locations/former-mirror.ts';
import { holdsAnything } from '../../storage/binding/locations/location-marker.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { fileOnlyIn, latestTree, pathsThatAre } from '../../storage/snapshots/snapshot-listing.ts';
import { requireNothingUncarried } from '../side-files/uncarried-files.ts';

interface Sides {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly primary: Instance;
  readonly mirror: Instance | null;
}

/**
 * Looks for a snapshot file that only the second side has. A listed file that the primary lacks
 * counts too if a detached side cannot show that it was never written, because that side may hold
 * the last state on which the node can start.

 * @returns the file's name; null if there is none
 */
export async function fileOnlyInSecond(
  { families, files, primary, mirror }: Sides,
  { former }: BindingRecord,
): Promise<string | null> {
  if (primary.state().snapshot === null) return null;
  if (mirror !== null) return fileOnlyIn(mirror, primary);
  if (former === null || former.next === 'retire') return null;
  const [absent = null] = await absentFiles(primary);
  const uris = urisNow(families, former.ref);
  const detached = await families
    .open(uris, 'read-only', { files, skipsStrayFiles: true })
    .catch(() => null);
  if (detached === null) {
    const mayBeWhole = former.wasPrimary || former.next === 'keep';
    return mayBeWhole && absent !== null && (await isLeft({ files, families }, former))
      ? absent
      : null;
  }
  try {
    const listsAbsentFiles = (await absentFiles(detached).catch(() => [])).length > 0;
    return (await fileOnlyIn(detached, primary)) ?? (listsAbsentFiles ? null : absent);
  } finally {
    await detached.close();
  }
}

async function isLeft(
  { files, families }: Pick<Sides, 'files' | 'families'>,
  former: FormerMirror,
): Promise<boolean> {
  const { ref } = former;
  const places = [urisNow(families, ref), parkedUris(families, ref.uris, retiredTag(former))];
  return holdsAnything(
    files,
    places.flatMap((uris) => ownPaths(families, uris)),
  );
}

async function absentFiles(instance: Instance): Promise<string[]> {
  return pathsThatAre('absent', (await latestTree(instance))?.files ?? []);
}

/**
 * Cancels the deletion of a side that may be needed. Runs before a storage host finishes a deletion
 * that a kill has interrupted. The primary may have been damaged since, and then the other side is
 * kept (CUT-18).
 */
export async function keepIfInDoubt(store: RecordStore, sides: Sides, by: string): Promise<void> {
  const record = await store.read();
  if (record?.former?.next !== 'delete') return;
  const doubt = await fileOnlyInSecond(sides, record)
    .then(async (file) => {
      if (file !== null) return `the primary lacks the snapshot file ${file}`;
      await requireNothingUncarried({ ...sides, store });
      if (record.former?.wasPrimary === true) await digestInstance(sides.primary, {});
      return null;
    })
    .catch(messageOf);
  if (doubt !== null) await keepFormer(store, { by, why: doubt });
}

/** Whether the primary lacks a listed file, and no mirror shows that it was never written. */
export async function mayHaveLostFile({
  primary,
  mirror,
}: Pick<Sides, 'primary' | 'mirror'>): Promise<boolean> {
  return mirror === null && (await absentFiles(primary)).length > 0;
}
