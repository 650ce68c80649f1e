/** How a mutation is split, so that a crash leaves the sides of a pair at most one window apart. */
import { expect, test } from 'vitest';

import { batchOf, entryAt, entryHeaderBytes } from '../../../storage/entry-batch.ts';
import { splitMutation, type PairWindow } from '../../../storage/replication/pair-window.ts';

const entryBytes = entryHeaderBytes + 6;

/** Splits an append of these batches, and returns the indexes of each part. */
function partsOf(batches: readonly number[][], window: PairWindow): number[][] {
  const entryOf = (index: number) => {
    return { index: BigInt(index), term: 1n, type: 2, payload: Buffer.alloc(6) };
  };
  const entries = { after: 0n, batches: batches.map((indexes) => batchOf(indexes.map(entryOf))) };
  return splitMutation({ entries }, window).map((part) => {
    const indexes = (part.entries?.batches ?? []).flatMap((batch) =>
      Array.from({ length: batch.count }, (_, at) => Number(entryAt(batch, at).index)),
    );
    expect(Number(part.entries?.after) + 1).toBe(indexes[0]);
    return indexes;
  });
}

test.for<[string, number[][], number[][]]>([
  ['fills the window stays whole', [[1], [2, 3]], [[1, 2, 3]]],
  ['exceeds the window by one entry is split', [[1], [2], [3], [4]], [[1, 2, 3], [4]]],
  ['has one large batch is cut within it', [[1, 2, 3, 4, 5, 6, 7]], [[1, 2, 3], [4, 5, 6], [7]]],
])('an append that %s, by count and by size [DUAL-4]', ([, batches, parts]) => {
  expect(partsOf(batches, { entries: 3, bytes: 100 * entryBytes })).toEqual(parts);
  expect(partsOf(batches, { entries: 100, bytes: 3 * entryBytes })).toEqual(parts);
});

test('an entry that is larger than the window is a part of its own [DUAL-4]', () => {
  expect(partsOf([[1, 2]], { entries: 100, bytes: entryBytes - 1 })).toEqual([[1], [2]]);
});
