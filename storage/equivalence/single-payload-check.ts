/**
 * Avoids checking the payloads of two equal logs twice. If the bytes of one side equal bytes that
 * were checked, its headers only have to state the same checksums. Other bytes are checked as a
 * reader would check them.
 */

import { fail } from '../../core/errors.ts';
import { crc32c } from '../bulk/native-packages.ts';
import type { Instance } from '../contracts.ts';
import { lastIndexOf, payloadAt, type EntryBatch } from '../entry-batch.ts';

/**
 * Whether the checksums that `batch` states, if it only states them, are those of `twin`, which
 * has the same bytes and was checked.
 */
export function statesChecksumsOf(twin: EntryBatch, batch: EntryBatch): boolean {
  const { statedCrc32c: stated } = batch;
  if (stated === undefined) return true;
  const { payloadCrc32c: checked } = twin;
  return checked !== undefined && Buffer.compare(bytesOf(checked), bytesOf(stated)) === 0;
}

function bytesOf({ buffer, byteOffset, byteLength }: Uint32Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/**
 * Verifies the checksums that `batch`, read from `instance`, only states.
 * @throws `data.corrupt` naming the position
 */
export async function checkStated(instance: Instance, batch: EntryBatch): Promise<void> {
  const { statedCrc32c: stated } = batch;
  if (stated === undefined || stated.every((crc, i) => crc === crc32c(payloadAt(batch, i)))) return;
  // Read it again with the reader's checks, because the reader knows the entry's position.
  for await (const again of instance.read(batch.firstIndex, lastIndexOf(batch))) void again;
  const reason = `a payload of ${batch.firstIndex}..${lastIndexOf(batch)} is damaged`;
  throw fail('data.corrupt', { file: instance.uris.log, offset: 0, reason });
}
