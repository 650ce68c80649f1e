import { expect, test } from 'vitest';

import type { LeafHashes } from '../../../storage/bulk/leaf-hashes.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { LogDigest } from '../../../storage/image/digest/digest-tree.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';

const parts = [entriesOf(64n, 79n), entriesOf(80n, 99n), entriesOf(100n, 127n)].map(batchOf);

function rootWith(hashes: readonly (LeafHashes | undefined)[], given = parts): string {
  const digest = new LogDigest(given[0]?.firstIndex ?? 0n);
  for (const [i, part] of given.entries()) digest.append(part, hashes[i]);
  return digest.root().toString('hex');
}

test("a leaf that comes in parts has the other side's hash only if each part was found equal [EQ-1]", () => {
  const other: LeafHashes = new Map([[64n, Buffer.alloc(32, 1)]]);
  const own = rootWith([]);
  expect(rootWith([other, other, other])).not.toBe(own);
  expect(rootWith([undefined, other, other])).toBe(own);
  expect(rootWith([other, undefined, other])).toBe(own);
  expect(rootWith([other, other, undefined])).toBe(own);
  const begunLater = parts.slice(1);
  expect(rootWith([other, other], begunLater)).toBe(rootWith([], begunLater));
});
