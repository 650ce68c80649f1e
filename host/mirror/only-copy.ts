/**
 * Finds a snapshot file that only the side to be deleted still has (CUT-11). The primary cannot
 * tell by itself: in braft's format, nothing records an unlisted file or the contents of a listed
 * directory, and a listed file may never have been written.
 */
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import type { Instance } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { fileOnlyIn, latestTree, pathsThatAre } from '../../storage/snapshots/snapshot-listing.ts';

interface Sides {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly primary: Instance;
  readonly mirror: Instance | null;
}

/** @returns the file's name; null if there is none, or if the other side cannot be read */
export async function fileOnlyInSecond(
  { families, files, primary, mirror }: Sides,
  { former }: BindingRecord,
): Promise<string | null> {
  if (primary.state().snapshot === null) return null;
  if (mirror !== null) return fileOnlyIn(mirror, primary);
  if (former?.next !== 'keep') return null;
  const uris = urisNow(families, former.ref);
  const detached = await families.open(uris, 'read-only', { files }).catch(() => null);
  try {
    return detached && (await fileOnlyIn(detached, primary));
  } finally {
    await detached?.close();
  }
}

/** Whether the primary lacks a listed file, and no mirror shows that it was never written. */
export async function mayHaveLostFile({
  primary,
  mirror,
}: Pick<Sides, 'primary' | 'mirror'>): Promise<boolean> {
  if (mirror !== null) return false;
  return pathsThatAre('absent', (await latestTree(primary))?.files ?? []).length > 0;
}
