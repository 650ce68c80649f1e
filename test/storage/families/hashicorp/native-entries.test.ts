/** The native addon converts entries of hashicorp/raft exactly as TypeScript does. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

import { nativePart } from '../../../../storage/bulk/native-addon.ts';
import { batchOf, EntryType, type EntryBatch } from '../../../../storage/entry-batch.ts';
import * as boltdb from '../../../../storage/families/hashicorp/boltdb/entry-codec.ts';
import { BatchBuilder, LogFields } from '../../../../storage/families/hashicorp/log-payload.ts';
import * as wal from '../../../../storage/families/hashicorp/wal/entry-codec.ts';

type Form = 'wal' | 'long' | 'short' | 'none';

const near = (...edges: readonly bigint[]) =>
  fc.tuple(fc.constantFrom(...edges), fc.bigInt(-1n, 1n)).map(([edge, step]) => edge + step);
const numbers = near(2n, 128n, 256n, 2n ** 16n, 2n ** 32n, 2n ** 56n, 2n ** 63n - 3n);
const bytes = near(1n, 32n, 128n, 2n ** 16n).map((length) => Buffer.alloc(Number(length), 'abc'));
const times = fc.tuple(
  near(-62_135_596_800n, 0n, 2n ** 32n, 2n ** 34n, 2n ** 63n - 2n),
  fc.constantFrom(0, 1, 999_999_999),
);

const entries = fc
  .record({ index: numbers, term: numbers, type: fc.constantFrom(0, 5, 128, 255), time: times })
  .chain((fields) => fc.tuple(fc.constant(fields), bytes, bytes))
  .map(([{ index, term, type, time }, extensions, data]) => {
    const [seconds, nanoseconds] = time;
    const hasTime = seconds !== -62_135_596_800n || nanoseconds !== 0;
    const flags = Number(hasTime) + (extensions.length > 0 ? 2 : 0) + (data.length > 0 ? 4 : 0);
    const header = Buffer.alloc(20);
    header.set([1, type, flags]);
    header.writeUInt32BE(extensions.length, 4);
    if (hasTime) header.writeUInt32BE(nanoseconds, header.writeBigInt64BE(seconds, 8));
    const payload = Buffer.concat([header, extensions, data]);
    return batchOf([{ index, term, type: EntryType.DATA, payload }]);
  });

function encoded(form: Form, batch: EntryBatch): Buffer {
  if (form === 'wal') {
    const fields = new LogFields();
    fields.readCanonical(batch, 0);
    const payload = Buffer.alloc(wal.encodedBytes(fields));
    wal.encodeEntry(fields, batch.bytes, payload, 0);
    return payload;
  }
  const items = boltdb.entryItems(batch, form);
  const item = Buffer.alloc(items.keyBytes(0) + items.valueBytes(0));
  items.write(0, item, 0);
  return item;
}

/** @throws if the bytes are no entry of this index */
function decoded(form: Form, stored: Buffer, index: bigint): Buffer | undefined {
  const fields = new LogFields();
  if (form === 'wal') expect(wal.decodeEntry(stored, 0, stored.length, fields)).toBe(true);
  else {
    expect(stored.readBigUInt64BE()).toBe(index);
    boltdb.decodeEntry(stored, boltdb.indexKeyBytes, stored.length, fields);
  }
  const builder = new BatchBuilder(index, { maxBytes: 2 ** 20, passing: false });
  expect(builder.isNext(fields.indexHigh, fields.indexLow)).toBe(true);
  builder.add(fields, stored);
  return builder.take()?.bytes;
}

/** Null if the native addon leaves the entry to TypeScript. */
function gathered(form: Form, stored: Buffer, like: EntryBatch, room: number): Buffer | null {
  const [target, ends] = [Buffer.alloc(room), new Uint32Array(1)];
  const [store, term] = [form === 'wal' ? form : 'boltdb', like.bytes.readBigInt64BE()] as const;
  const spans = Uint32Array.of(0, stored.length);
  const count = nativePart?.gatherEntries(
    store,
    stored,
    spans,
    like.firstIndex,
    term,
    target,
    0,
    ends,
  );
  return count === 1 ? target.subarray(0, ends[0]) : null;
}

describe.skipIf(nativePart === null).each(['wal', 'long', 'short', 'none'] as const)(
  'an entry in the form %s [FAM-12]',
  (form) => {
    test('is written and read alike, and only where it fits', () => {
      const check = (batch: EntryBatch): void => {
        const stored = encoded(form, batch);
        const target = Buffer.alloc(stored.length + 1);
        const encodeTo = (end: number) =>
          nativePart?.encodeEntries(
            form,
            batch.bytes,
            batch.offsets,
            target,
            Uint32Array.of(0, end),
          );
        expect([-1, 1, 0].map((more) => encodeTo(stored.length + more))).toEqual([
          false,
          false,
          true,
        ]);
        expect(target.subarray(0, -1).equals(stored)).toBe(true);
        expect(gathered(form, stored, batch, batch.bytes.length)?.equals(batch.bytes)).toBe(true);
        expect(gathered(form, stored, batch, batch.bytes.length - 1)).toBeNull();
      };
      fc.assert(fc.property(entries, check), { numRuns: 300 });
    });

    test('is read alike or refused after any flipped bit [FAM-11]', () => {
      const small = entries.filter((batch) => batch.bytes.length < 120);
      const check = (batch: EntryBatch): void => {
        const stored = encoded(form, batch);
        for (let bit = 0; bit < 8 * stored.length; bit += 1) {
          const damaged = Buffer.from(stored);
          damaged.writeUInt8(damaged.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
          const found = gathered(form, damaged, batch, 256);
          if (found !== null)
            expect(decoded(form, damaged, batch.firstIndex)?.equals(found)).toBe(true);
        }
      };
      fc.assert(fc.property(small, check), { numRuns: 20 });
    });
  },
);
