/**
 * The hash that stands for a leaf in a proof. It is the hash of the leaf's part of the contents
 * (contents.ts), XORed with the hash of the leaf's first key. The proof XORs it with the hash of
 * the key that the parent has for the leaf, so the result matches the copy only if both keys are
 * the same.
 */
import { hash } from 'node:crypto';

import { ownMemory } from '../../../bulk/buffer-pool.ts';
import { hashBytes, roomForKeys, summaryHash, writeKeys } from './contents.ts';
import { keyBytes, keyStart, type TreePage } from './pages.ts';

/**
 * The largest part that is summarized. A leaf that needs more has few items, so a second read of
 * the leaf costs little for each byte.
 */
const partBytes = 1024 * 1024;

export class LeafSummarizer {
  readonly #part = ownMemory(partBytes);

  /**
   * XORs the leaf's hash into `target`, and returns the length of its part. A large leaf, or one
   * with a bucket, has no summary: `target` is unchanged, and the result is 0.
   * @param leaf a leaf whose items do not overlap
   */
  add(leaf: TreePage, target: Buffer, at: number): number {
    const size = roomForKeys(leaf) > partBytes ? null : writeKeys(leaf, this.#part, 0);
    if (size === null) return 0;
    addHash(this.#part.subarray(0, size), target, at);
    addHash(keyView(leaf, 0), target, at);
    return size;
  }
}

export function keyView(node: TreePage, i: number): Uint8Array {
  const { buffer, byteOffset } = node.bytes;
  return new Uint8Array(buffer, byteOffset + keyStart(node, i), keyBytes(node, i));
}

/** XORs the hash of `bytes` into `target`. A string costs half as much as a Buffer. */
export function addHash(bytes: Uint8Array, target: Buffer, at: number): void {
  const digest = hash(summaryHash, bytes, 'binary');
  for (let i = 0; i < hashBytes; i += 1)
    target[at + i] = (target[at + i] ?? 0) ^ digest.charCodeAt(i);
}
