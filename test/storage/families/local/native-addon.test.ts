/**
 * The native addon gives what the TypeScript beside each call gives, errors and all, whatever the
 * bytes are.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import {
  array,
  assert as assertProperty,
  asyncProperty,
  bigInt,
  boolean,
  constantFrom,
  integer,
  option,
  property,
  record,
  tuple,
  uint8Array,
  type Arbitrary,
} from 'fast-check';
import { crc32c } from '@node-rs/crc32';
import { compressSync } from 'lz4-napi';
import { describe, expect, test } from 'vitest';

import { pack, unpack } from '../../../../storage/bulk/lz4.ts';
import { nativePart, nativePartMissing } from '../../../../storage/bulk/native-addon.ts';
import {
  batchOfRun,
  canonicalBytes,
  EntryType,
  indexOffset,
  offsetAt,
  parseCanonicalRun,
  payloadAt,
  sliceBatch,
  typeAt,
  type EntryBatch,
} from '../../../../storage/entry-batch.ts';
import { Crc64, fastestCrc64 } from '../../../../storage/families/hashicorp/snapshots/crc64.ts';
import {
  recordOffsetsIn,
  toBatch,
  type SegmentPiece,
} from '../../../../storage/families/local/format/record-batch.ts';
import { readRun } from '../../../../storage/families/local/log/read-run.ts';
import { copyRecords } from '../../../../storage/families/local/log/segment-run.ts';
import { nodeFileLayer } from '../../../../storage/files/node-file-layer.ts';
import { LogDigest } from '../../../../storage/image/digest/digest-tree.ts';
import { record as recordOf } from './braft-files.ts';

/** What a call gives or throws, and what it makes of the bytes. */
function outcome(bytes: Buffer, work: (bytes: Buffer) => unknown): unknown {
  const own = Buffer.from(bytes);
  try {
    return { result: work(own), bytes: textOf(own) };
  } catch (error) {
    return { error, bytes: textOf(own) };
  }
}

/** Quick to compare. */
function textOf(bytes: Buffer | null): string | undefined {
  return bytes?.toString('base64');
}

const records: Arbitrary<Buffer> = array(
  record({
    term: integer({ min: 0, max: 9 }),
    type: constantFrom(0, 1, 2, 2, 2, 3, 9),
    payload: uint8Array({ maxLength: 90 }),
    kind: constantFrom(0, 1, 1, 1, 1, 1),
  }),
  { minLength: 1, maxLength: 200 },
).map((parts) =>
  Buffer.concat(
    parts.map(({ payload, ...rest }) => recordOf({ ...rest, payload: Buffer.from(payload) })),
  ),
);

const cut = option(integer({ min: 0, max: 4000 }));

type Damage = readonly [at: number, value: number, width: 1 | 4];

/** One byte, or a length or checksum, anywhere; or none. */
const damage: Arbitrary<Damage | null> = option(
  tuple(
    integer({ min: 0, max: 4000 }),
    constantFrom(0, 1, 0x80, 0xff, 0x7fffffff, 0xfffffff0, 0xffffffff),
    constantFrom(1 as const, 4 as const),
  ),
);

function damaged(bytes: Buffer, [at, value, width]: Damage): Buffer {
  const place = at % bytes.length;
  const copy = Buffer.from(bytes);
  if (width === 1 || place + 4 > copy.length) copy[place] = (copy[place] ?? 0) ^ (value & 0xff);
  else copy.writeUInt32BE(value, place);
  return copy;
}

describe.skipIf(nativePart === null)(`the native addon (missing: ${nativePartMissing})`, () => {
  const part = nativePart;

  test('reads records as TypeScript does', async () => {
    const how = record({
      firstIndex: bigInt({ min: -1n, max: 2n ** 63n - 1000n }),
      statesPayloads: boolean(),
      hashesLeaves: boolean(),
      maxCount: integer({ min: 1, max: 300 }),
    });
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-native-'));
    const file = await nodeFileLayer.open(join(directory, 'segment'), 'create');
    const read = async (native: typeof part, target: Buffer, wanted: Wanted) => {
      const run = await readRun(file, { path: 'segment', offset: 0, target, ...wanted }, native);
      return { count: run.count, entries: run.entriesFrom(0) };
    };
    try {
      await assertProperty(
        asyncProperty(records, damage, cut, how, async (whole, change, end, wanted) => {
          const changed = change === null ? whole : damaged(whole, change);
          const bytes = end === null ? changed : changed.subarray(0, end % (changed.length + 1));
          await file.truncate(0);
          await file.write(bytes, 0);
          const [native, plain] = await Promise.allSettled([
            read(part, Buffer.alloc(bytes.length), wanted),
            read(null, Buffer.alloc(bytes.length), wanted),
          ]);
          if (native.status === 'rejected' || plain.status === 'rejected') {
            expect(native).toEqual(plain);
            return;
          }
          const { count } = native.value;
          // It may leave out what lies behind the last whole leaf.
          const next = wanted.firstIndex + BigInt(count);
          expect(count === plain.value.count || (count > 0 && next % 64n === 0n)).toBe(true);
          if (count === 0) return;
          const same = sliceBatch(plain.value.entries, 0, count);
          expect(contentOf(native.value.entries)).toEqual(contentOf(same));
          expectLeaves(native.value.entries, wanted.hashesLeaves);
        }),
        { numRuns: 1000 },
      );
    } finally {
      await file.close();
      await rm(directory, { recursive: true });
    }
  });

  test('parses entries and writes them as records as TypeScript does', () => {
    const work = (native: typeof part, first: bigint) => (bytes: Buffer) => {
      const batch = parseCanonicalRun(bytes, first, native);
      const target = Buffer.alloc(bytes.length);
      copyRecords(batch, { start: batch.count >> 2, end: batch.count }, target, native);
      return { offsets: batch.offsets, target: textOf(target) };
    };
    const firstIndex = bigInt({ min: 0n, max: 2n ** 63n - 100_000n });
    assertProperty(
      property(records, damage, firstIndex, (whole, change, first) => {
        const piece: SegmentPiece = { bytes: whole, path: 'segment', offset: 0 };
        const offsets = recordOffsetsIn(piece, Infinity);
        const run = { offsets, firstIndex: first, statesPayloads: false };
        const { bytes } = toBatch(piece, run);
        const given = change === null ? bytes : damaged(bytes, change);
        expect(outcome(given, work(part, first))).toEqual(outcome(given, work(null, first)));
      }),
      { numRuns: 500 },
    );
  });

  test('takes what an image stores apart as TypeScript does', async () => {
    const firstIndex = bigInt({ min: 0n, max: 2n ** 63n - 1000n });
    const isPacked = boolean();
    await assertProperty(
      asyncProperty(records, damage, firstIndex, isPacked, async (whole, change, first, packs) => {
        const piece: SegmentPiece = { bytes: whole, path: 'segment', offset: 0 };
        const offsets = recordOffsetsIn(piece, Infinity);
        const { bytes } = toBatch(piece, { offsets, firstIndex: first, statesPayloads: false });
        const content = change === null ? bytes : damaged(bytes, change);
        const stored = packs ? compressSync(content) : content;
        const target = packs ? Buffer.alloc(content.length) : null;
        const run = (await part?.decodeEntries(stored, target, crc32c(stored), true)) ?? null;
        const index = content.readBigInt64BE(indexOffset);
        const plain = outcome(content, (own) => parseCanonicalRun(own, index, null));
        if (run === null) {
          expect(plain).toHaveProperty('error');
          return;
        }
        const batch = batchOfRun(target ?? stored, index, run);
        const same = parseCanonicalRun(content, index, null);
        const crcs = Array.from({ length: same.count }, (_, i) => crc32c(payloadAt(same, i)));
        const payloadCrc32c = new Uint32Array(crcs);
        expect(contentOf(batch)).toEqual(contentOf({ ...same, payloadCrc32c }));
        const noOps = crcs.map((_, i) => i).filter((i) => typeAt(same, i) === EntryType.NO_OP);
        expect(batch.plainNoOps).toBe(noOps.every((i) => payloadAt(same, i).length === 0));
        expectLeaves(batch, true);
        const wrong = (crc32c(stored) ^ 1) >>> 0;
        expect(await part?.decodeEntries(stored, target, wrong, true)).toBe(null);
      }),
      { numRuns: 500 },
    );
  });

  test('packs to the same bytes, and unpacks or refuses what TypeScript does', async () => {
    const content = tuple(integer({ min: 16_000, max: 90_000 }), integer({ min: 1, max: 300 })).map(
      ([length, repeated]) => Buffer.alloc(length, randomBytes(repeated)),
    );
    await assertProperty(
      asyncProperty(content, damage, async (bytes, change) => {
        const packed = await pack(bytes, part);
        expect(textOf(packed)).toBe(textOf(await pack(bytes, null)));
        if (packed === null) return;
        const given = change === null ? packed : damaged(packed, change);
        const limit = 2 * bytes.length;
        const [native, plain] = [part, null].map((one) =>
          outcome(given, (own) => textOf(unpack(own, limit, one))),
        );
        expect(native).toEqual(plain);
      }),
      { numRuns: 300 },
    );
  });
});

interface Wanted {
  readonly firstIndex: bigint;
  readonly maxCount: number;
  readonly statesPayloads: boolean;
  readonly hashesLeaves: boolean;
}

function contentOf(batch: EntryBatch): unknown {
  const { firstIndex, count, payloadCrc32c, statedCrc32c } = batch;
  const offsets = Array.from(batch.offsets, (offset) => offset - offsetAt(batch, 0));
  const bytes = textOf(canonicalBytes(batch));
  return { firstIndex, count, offsets, bytes, payloadCrc32c, statedCrc32c };
}

/** The hashes that the batch brings are those that its digest makes without them. */
function expectLeaves(batch: EntryBatch, wanted: boolean): void {
  const made = new Map<bigint, Buffer>();
  const digest = new LogDigest(batch.firstIndex, {
    leafMade: (first, hash) => made.set(first, hash),
  });
  digest.append(batch, new Map());
  expect(batch.leafHashes ?? new Map()).toEqual(wanted ? made : new Map());
}

test.skipIf(nativePart === null)('CRC-64 is the same natively, however the bytes are split', () => {
  const [native, own, bytes] = [fastestCrc64(), new Crc64(), randomBytes(200_000)];
  for (let [at, length] = [0, 0]; at < bytes.length; at += length, length += 1) {
    for (const crc of [native, own]) crc.add(bytes.subarray(at, at + length));
    expect(native.text()).toBe(own.text());
  }
});
