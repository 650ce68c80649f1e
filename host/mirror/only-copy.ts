/**
 * Finds what only the side to be given up still has (CUT-11, CUT-26). The primary cannot tell by
 * itself that it lacks a snapshot file: in braft's format, nothing records an unlisted file or the
 * contents of a listed directory, and a listed file may never have been written.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord, FormerMirror, InstanceRef } from '../../schemas/binding-record.ts';
import { ownPaths, parkedUris, urisNow } from '../../storage/binding/fences/parking.ts';
import { retiredTag } from '../../storage/binding/locations/former-location.ts';
import { keepFormer } from '../../storage/binding/locations/former-mirror.ts';
import { holdsAnything } from '../../storage/binding/locations/location-marker.ts';
import { outlineOf, outlineText } from '../../storage/binding/migration/state-outline.ts';
import { unsharedWrites } from '../../storage/binding/migration/unshared-writes.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { withoutLocks } from '../../storage/files/without-locks.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { withPrimaryPinned } from '../../storage/replication/pinned-pair.ts';
import { fileOnlyIn, latestTree, pathsThatAre } from '../../storage/snapshots/snapshot-listing.ts';
import { isUnreadable } from '../disk-checks/lost-state.ts';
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

/**
 * Checks a previous primary that no longer receives the primary's writes (CUT-26). It is normal for
 * it to be behind, or to have entries that a new leader has replaced since.
 * @throws `mirror.unshared-writes`
 */
export async function requireNoOwnWrites(
  { families, store, pair }: { families: FamilyRegistry; store: RecordStore; pair: Pair },
  ref: InstanceRef,
): Promise<void> {
  const how = { files: withoutLocks(store.files), skipsStrayFiles: true, peeks: true };
  const given = await families.open(urisNow(families, ref), 'read-only', how).catch(() => null);
  if (given === null) return;
  const compare = async (kept: Instance): Promise<string | null> => {
    if ((await unsharedWrites({ given, kept })) !== 'certain') return null;
    return `it holds ${outlineText(await outlineOf(given))}, and the primary ${outlineText(await outlineOf(kept))}`;
  };
  try {
    const states = await withPrimaryPinned(pair, compare).catch((error: unknown) => {
      // A damaged side must remain removable.
      if (isUnreadable(error)) return null;
      throw error;
    });
    if (states !== null)
      throw fail('mirror.unshared-writes', { replica: replicaText(store.replica), states });
  } finally {
    await given.close();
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
