/** Hashes a batch's whole leaves on another thread, while this one reads the next batch. */
import { leafAt, leafHashesFrom, leafIndexes } from '../../bulk/leaf-hashes.ts';
import { nativePart } from '../../bulk/native-addon.ts';
import { batchBytes, offsetAt, type EntryBatch } from '../../entry-batch.ts';

/** For less, the handover to a thread costs more than the hash. */
const minBytes = 128 * 1024;

/** Returns the batch with its `leafHashes`, or unchanged if the digest is to compute them. */
export async function withLeafHashes(batch: EntryBatch): Promise<EntryBatch> {
  if (nativePart === null || batch.leafHashes !== undefined || batchBytes(batch) < minBytes)
    return batch;
  const { firstIndex, count, bytes } = batch;
  const bounds: number[] = [];
  for (let i = Number(leafAt(firstIndex) - firstIndex); i <= count; i += Number(leafIndexes))
    bounds.push(offsetAt(batch, i));
  const hashes =
    bounds.length < 2 ? null : await nativePart.hashLeaves(bytes, Uint32Array.from(bounds));
  return hashes === null ? batch : { ...batch, leafHashes: leafHashesFrom(firstIndex, hashes) };
}
