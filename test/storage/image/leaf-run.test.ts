import { randomBytes } from 'node:crypto';

import { expect, test } from 'vitest';

import { hashBytes } from '../../../storage/bulk/leaf-hashes.ts';
import { LeafRun } from '../../../storage/image/digest/leaf-run.ts';

test('a run keeps every hash, however many are added at once', () => {
  const added = [1, 500, 1, 3000].map((leaves) => randomBytes(leaves * hashBytes));
  const run = new LeafRun();
  for (const hashes of added) run.add(run.nextIndex, hashes);
  expect(run.hashes(0n, run.nextIndex).equals(Buffer.concat(added))).toBe(true);
});
