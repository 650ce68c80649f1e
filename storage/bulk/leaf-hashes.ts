/** The leaves of the state digest (storage/image/digest/digest-tree.ts). */

/** Indexes of a leaf: 64 KiB of 1 KiB entries, one hash call. */
export const leafIndexes = 64n;
export const hashBytes = 32;

/** The first index at or above `index` at which a leaf begins. */
export function leafAt(index: bigint): bigint {
  return ((index + leafIndexes - 1n) / leafIndexes) * leafIndexes;
}

/**
 * Hashes of whole leaves by their first index. If two logs hold the same bytes there, the second
 * need not hash them again.
 */
export type LeafHashes = Map<bigint, Buffer>;
