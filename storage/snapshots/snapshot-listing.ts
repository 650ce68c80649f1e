/**
 * A snapshot is its whole tree, and the list of names that the Raft library keeps (FAM-9). The two
 * may disagree, which `SnapshotFile.listing` records. These functions keep that from being lost.
 */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import type {
  Instance,
  SnapshotFile,
  SnapshotFileName,
  SnapshotReader,
  SnapshotWriter,
} from '../contracts.ts';

/** This many names appear in a message; the others are counted. */
const namesShown = 5;

export function hasListing(files: readonly SnapshotFileName[]): boolean {
  return files.some(({ listing }) => listing !== undefined);
}

export function pathsThatAre(
  listing: NonNullable<SnapshotFile['listing']>,
  files: readonly SnapshotFileName[],
): string[] {
  return files.filter((file) => file.listing === listing).map(({ path }) => path);
}

/** Copies only the name's fields, without any others that the object has. */
export function nameOf({ path, userMeta, listing }: SnapshotFileName): SnapshotFileName {
  return { path, userMeta, ...(listing && { listing }) };
}

/** `a, b, c, d, e and 2 more` */
export function namesText(names: readonly string[]): string {
  const rest = names.length > namesShown ? ` and ${names.length - namesShown} more` : '';
  return `${names.slice(0, namesShown).join(', ')}${rest}`;
}

/**
 * A writer that does not know `listing` would store the file as an ordinary one.
 * @throws `snapshot.listing-unsupported`
 */
export function requireKept(
  { keepsListing }: Pick<SnapshotWriter, 'keepsListing'>,
  { path, listing }: SnapshotFileName,
): void {
  if (listing === undefined || keepsListing === true) return;
  throw fail('snapshot.listing-unsupported', { path, listing });
}

/** @throws `snapshot.unsupported-file` */
export function requireSupported(snapshot: Pick<SnapshotReader, 'unsupported'> | null): void {
  const { unsupported = [] } = snapshot ?? {};
  if (unsupported.length === 0) return;
  throw fail('snapshot.unsupported-file', { found: namesText(unsupported) });
}

/** The latest snapshot, closed: its files cannot be read. */
export async function latestTree(
  instance: Instance,
): Promise<Pick<SnapshotReader, 'meta' | 'files' | 'unsupported'> | null> {
  const reader = await instance.snapshots.latest();
  await reader?.close();
  return reader;
}

/** A file that `instance` has in the same snapshot and `other` lacks; null if there is none. */
export async function fileOnlyIn(instance: Instance, other: Instance): Promise<string | null> {
  const [own, copy] = [await latestTree(instance).catch(() => null), await latestTree(other)];
  if (own === null || own.meta.lastIncludedIndex !== copy?.meta.lastIncludedIndex) return null;
  const held = new Set(copy.files.filter(isOnDisk).map(({ path }) => path));
  return own.files.find((file) => isOnDisk(file) && !held.has(file.path))?.path ?? null;
}

/** Directories are left out, because one is named only while it is empty or listed. */
export function isOnDisk({ path, listing }: SnapshotFileName): boolean {
  return listing !== 'absent' && !path.endsWith('/');
}

/**
 * Describes a listed file that `instance` has lost; null if there is none. In a snapshot that braft
 * wrote, a lost file looks like one that was never there, so `other`'s copy of it is the evidence.
 */
export async function lostSnapshotFile(
  instance: Instance,
  other: Instance | null,
): Promise<string | null> {
  let own;
  try {
    own = await latestTree(instance);
  } catch (error) {
    return hasCode(error, 'snapshot.file-missing') ? messageOf(error) : null;
  }
  const absent = new Set(pathsThatAre('absent', own?.files ?? []));
  if (other === null || absent.size === 0) return null;
  const copy = await latestTree(other).catch(() => null);
  if (copy?.meta.lastIncludedIndex !== own?.meta.lastIncludedIndex) return null;
  const lost = copy?.files.find(
    ({ path, listing }) =>
      listing === undefined && (absent.has(path) || absent.has(path.replace(/\/$/, ''))),
  );
  return lost === undefined ? null : `the file "${lost.path}" of its snapshot is missing`;
}
