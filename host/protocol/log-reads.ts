/** Reads of the log that return less than all of it: a bounded batch, or configurations alone. */
import {
  canonicalBytes,
  EntryType,
  offsetAt,
  termAt,
  typeAt,
  type EntryBatch,
} from '../../storage/entry-batch.ts';
import type {
  ReadBatchRequest,
  ReadConfigurationsResponse,
  ReadResponse,
  TermStart,
} from '../proto/gen/storage_host.ts';
import type { ServedReplica } from '../replicas/served-replica.ts';
import { invalidRequest } from './messages.ts';

/** The limit for a request that sets none. */
const usualBytes = 1024 * 1024;

export interface Range {
  readonly first: bigint;
  readonly last: bigint;
}

/**
 * As many entries of the range as fit, and at least one.
 * @throws `session.invalid-request` for an empty range, `log.out-of-range`
 */
export async function readBatch(
  served: ServedReplica,
  { first, last, maxBytes: given }: Omit<ReadBatchRequest, 'replica'>,
  mostBytes: number,
): Promise<ReadResponse> {
  if (first > last) throw invalidRequest(`"last" (${last}) is lower than "first"`);
  const maxBytes = given === 0n ? usualBytes : Number(given < mostBytes ? given : mostBytes);
  const parts: Buffer[] = [];
  let room = maxBytes;
  for await (const batch of served.read(first, last, { maxBytes })) {
    const part = parts.length === 0 ? canonicalBytes(batch) : fitting(batch, room);
    parts.push(part);
    room -= part.length;
    if (room <= 0 || part.length < canonicalBytes(batch).length) break;
  }
  const only = parts.length === 1 ? parts[0] : undefined;
  return { first, canonical: only ?? Buffer.concat(parts) };
}

/** The batch's first entries, up to the given number of bytes. */
function fitting(batch: EntryBatch, room: number): Buffer {
  const start = offsetAt(batch, 0);
  let count = batch.count;
  while (offsetAt(batch, count) - start > room) count -= 1;
  return batch.bytes.subarray(start, offsetAt(batch, count));
}

/**
 * Reads what a Raft library needs from the whole log at startup: the CONFIGURATION entries, and
 * where each term begins. Yields a response for each part of the log that contains either.
 * @throws `log.out-of-range`, `data.corrupt`
 */
export async function* readConfigurations(
  served: ServedReplica,
  { first, last }: Range,
): AsyncGenerator<ReadConfigurationsResponse> {
  let term: bigint | null = null;
  for await (const batch of served.read(first, last, { passing: true })) {
    const terms: TermStart[] = [];
    const configurations: Buffer[] = [];
    for (let i = 0; i < batch.count; i += 1) {
      const own = termAt(batch, i);
      if (own !== term) terms.push({ term: own, first: batch.firstIndex + BigInt(i) });
      term = own;
      if (typeAt(batch, i) !== EntryType.CONFIGURATION) continue;
      configurations.push(batch.bytes.subarray(offsetAt(batch, i), offsetAt(batch, i + 1)));
    }
    if (terms.length === 0 && configurations.length === 0) continue;
    // Copy it, because the log's reader reuses the batch's memory.
    yield { canonical: Buffer.concat(configurations), terms };
  }
}
