import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { BatchJoiner, joinSmall } from '../../../storage/engines/batch-joiner.ts';
import {
  batchBytes,
  batchOf,
  canonicalBytes,
  EntryType,
  parseCanonicalRun,
  type EntryBatch,
} from '../../../storage/entry-batch.ts';

/** From index 1 on, each with payloads of its sizes. */
function batchesOf(sizes: readonly (readonly number[])[]): EntryBatch[] {
  let index = 0n;
  const entryOf = (bytes: number) => {
    index += 1n;
    return { index, term: 1n, type: EntryType.DATA, payload: Buffer.alloc(bytes, `${index} `) };
  };
  return sizes.map((payloads) => batchOf(payloads.map(entryOf)));
}

const bytesOf = (batches: readonly EntryBatch[]) => Buffer.concat(batches.map(canonicalBytes));

test('it gives the same entries, in batches within the limit unless one entry is larger', () => {
  const payloads = fc.array(fc.oneof(fc.nat(50), fc.nat(70_000)), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.array(payloads), fc.integer({ min: 1, max: 200_000 }), (sizes, maxBytes) => {
      const given = batchesOf(sizes);
      const joiner = new BatchJoiner(maxBytes);
      const joined = [...given.flatMap((batch) => joiner.add(batch)), ...joiner.rest()];
      expect(bytesOf(joined).equals(bytesOf(given))).toBe(true);
      for (const batch of joined) {
        expect(batch.count === 1 || batchBytes(batch) <= maxBytes).toBe(true);
        expect(parseCanonicalRun(canonicalBytes(batch), batch.firstIndex).count).toBe(batch.count);
      }
    }),
  );
});

test('small appends are joined, and a large one between them is not copied', () => {
  const given = batchesOf([[10], [10, 10], [100_000], [10], [10]]);
  const joined = joinSmall(given);
  expect(joined.map(({ count }) => count)).toEqual([3, 1, 2]);
  expect(joined[1]).toBe(given[2]);
});
