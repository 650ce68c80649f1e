/** What a consumer of an image may rely on while the next sections are read already. */
import { randomBytes } from 'node:crypto';

import { expect, test } from 'vitest';

import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { readImage } from '../../../storage/image/image-reader.ts';
import { createInstance, imageOf, piecesOf } from './sample-state.ts';

const largeBytes = 3_000_000;

test.each([
  ['compress', (bytes: number) => Buffer.alloc(bytes, 'text')],
  ['do not compress', (bytes: number) => randomBytes(bytes)],
])(
  'entries that %s keep their bytes while an entry of many chunks is read behind them [IMG-3]',
  async (_kind, payloadOf) => {
    const source = await createInstance();
    const sizes = [20_000, largeBytes, 20_000, largeBytes];
    const entries = sizes.map((bytes, i) => {
      return { index: BigInt(i + 1), term: 1n, type: EntryType.DATA, payload: payloadOf(bytes) };
    });
    await source.apply({ entries: { after: 0n, batches: [batchOf(entries)] }, meta: { term: 1n } });
    let before: { readonly bytes: Buffer; readonly copy: Buffer } | null = null;
    let compared = 0;
    // The consumer is done with a section when it asks for the one after the next.
    for await (const section of readImage(piecesOf(await imageOf(source)), { passing: true })) {
      if (before !== null) {
        expect(before.bytes.equals(before.copy)).toBe(true);
        compared += 1;
      }
      const bytes = section.kind === 'entries' ? section.batch.bytes : null;
      before = bytes && { bytes, copy: Buffer.from(bytes) };
    }
    expect(compared).toBe(sizes.length);
  },
);
