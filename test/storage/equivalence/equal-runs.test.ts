/**
 * Two logs are compared ahead by the native addon, and the rest by TypeScript: together they say
 * what TypeScript alone says, whatever the logs are.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import {
  array,
  assert as assertProperty,
  asyncProperty,
  boolean,
  constantFrom,
  integer,
  record,
  tuple,
} from 'fast-check';
import { afterAll, expect, test } from 'vitest';

import { nativePart } from '../../../storage/bulk/native-addon.ts';
import type { Instance } from '../../../storage/contracts.ts';
import { compareInstances } from '../../../storage/equivalence/compare.ts';
import { readEqualLeaves } from '../../../storage/equivalence/equal-leaves.ts';
import { ReadBack } from '../../../storage/equivalence/read-back.ts';
import { localFamily } from '../../../storage/families/local/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { StateJudge } from '../../../storage/state-judge.ts';
import { closed, framed, inProgress, record as recordOf } from '../families/local/braft-files.ts';
import { peersA, raftMeta7 } from '../families/local/opening.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorumshift-equal-'));
afterAll(() => rmSync(directory, { recursive: true }));
let made = 0;

interface LogShape {
  readonly records: readonly Buffer[];
  /** A segment is closed once it has so many records. */
  readonly perSegment: number;
  /** Of the log; its first segment begins at 1. */
  readonly firstIndex: number;
}

interface Damage {
  /** Flips a bit of the byte at this place of all the segments. */
  readonly flips?: number | null;
  /** The first closed segment has a record more than its name states. */
  readonly hasMore?: boolean;
}

/** Written as braft has it, but for the damage. */
function logAt(shape: LogShape, { flips = null, hasMore = false }: Damage = {}): string {
  const place = join(directory, `${(made += 1)}`);
  const write = (name: string, bytes: Buffer) => {
    mkdirSync(dirname(join(place, name)), { recursive: true });
    writeFileSync(join(place, name), bytes);
  };
  const { records, perSegment, firstIndex } = shape;
  write('log/log_meta', framed(`08${firstIndex.toString(16).padStart(2, '0')}`));
  write('raft_meta/raft_meta', raftMeta7);
  let left = flips === null ? -1 : flips % Buffer.concat([...records]).length;
  for (let at = 0; at < records.length; at += perSegment) {
    const part = records.slice(at, at + perSegment);
    const isLast = at + perSegment >= records.length;
    const bytes = Buffer.concat(hasMore && at === 0 && !isLast ? [...part, recordOf()] : part);
    if (left >= 0 && left < bytes.length) bytes[left] = (bytes[left] ?? 0) ^ 1;
    left -= bytes.length;
    write(isLast ? inProgress(at + 1) : closed(at + 1, at + part.length), bytes);
  }
  return `local://${place}`;
}

/** The instance without what goes ahead. */
function plain(instance: Instance): Instance {
  const { uris, family, warnings, hazards, snapshots } = instance;
  return {
    ...{ uris, family, warnings, hazards, snapshots },
    state: () => instance.state(),
    read: (from, to, options) => instance.read(from, to, options),
    apply: (mutation) => instance.apply(mutation),
    close: () => instance.close(),
  };
}

/** All that a comparison says of two logs, or throws. */
async function said(
  logs: readonly [string, string],
  how: { readonly readsAll: boolean; readonly isPlain: boolean },
): Promise<unknown> {
  const opened: Instance[] = [];
  try {
    for (const log of logs) {
      const context = { files, readsAll: how.readsAll };
      opened.push(await localFamily.open(localFamily.expand(log), 'read-only', context));
    }
    const [a, b] = how.isPlain ? opened.map(plain) : opened;
    if (a === undefined || b === undefined) return null;
    const judge = StateJudge.of(a);
    const found = await compareInstances(a, b, { judge });
    const { problems, lastTerm } = judge;
    return { problems, lastTerm, ...found, bytesRead: null };
  } catch (error) {
    return error;
  } finally {
    for (const instance of opened) await instance.close();
  }
}

/** A place, or half of the time none. */
const anywhereOrNot = integer({ min: -(2 ** 30), max: 2 ** 30 }).map((at) => (at < 0 ? null : at));

const records = array(
  record({
    term: constantFrom(4, 5, 5, 5, 5, 5, 5, 5, 6),
    type: constantFrom(2, 2, 2, 2, 2, 2, 3, 1),
    bytes: integer({ min: 0, max: 900 }),
    kind: constantFrom(...Array.from({ length: 300 }, () => 1), 0),
  }),
  { minLength: 1, maxLength: 500, size: 'max' },
).map((drawn) =>
  drawn.map(({ bytes, ...rest }, i) => {
    const payload = rest.type === 3 ? peersA : Buffer.alloc(rest.type === 1 ? 0 : bytes, `${i}-`);
    return recordOf({ ...rest, payload });
  }),
);

test('a comparison says the same with and without it [EQ-3] [EQ-4]', async () => {
  const perSegment = integer({ min: 1, max: 300 });
  const shape = record({
    records,
    perSegment: tuple(perSegment, perSegment, boolean()),
    firstIndex: constantFrom(1, 1, 1, 37, 64, 100),
    flips: anywhereOrNot,
    changed: anywhereOrNot,
    hasMore: constantFrom(true, false, false, false, false),
    readsAll: boolean(),
  });
  await assertProperty(
    asyncProperty(shape, async ({ flips, changed, hasMore, readsAll, ...drawn }) => {
      const firstIndex = Math.min(drawn.firstIndex, drawn.records.length);
      const [one, another, isSame] = drawn.perSegment;
      const others = [...drawn.records];
      if (changed !== null) others[changed % others.length] = recordOf({ term: 5 });
      const logs = [
        logAt({ records: drawn.records, perSegment: one, firstIndex }),
        logAt(
          { records: others, perSegment: isSame ? one : another, firstIndex },
          { flips, hasMore },
        ),
      ] as const;
      const native = await said(logs, { readsAll, isPlain: false });
      expect(native).toEqual(await said(logs, { readsAll, isPlain: true }));
    }),
    { numRuns: 60 },
  );
});

test('a record too many at the end of a segment is refused, though all before it are equal [FAM-11]', async () => {
  const log = Array.from({ length: 300 }, (_, i) => recordOf({ payload: `payload ${i}` }));
  const shape = { records: log, perSegment: 100, firstIndex: 1 };
  const logs = [logAt(shape), logAt(shape, { hasMore: true })] as const;
  expect(await said(logs, { readsAll: true, isPlain: false })).toMatchObject({
    code: 'data.corrupt',
  });
});

test.skipIf(nativePart === null)('equal logs are read ahead to their ends', async () => {
  const log = Array.from({ length: 3000 }, (_, i) => recordOf({ payload: `payload ${i}` }));
  const opened = await Promise.all(
    [700, 700, 450].map((perSegment) => {
      const uris = localFamily.expand(logAt({ records: log, perSegment, firstIndex: 40 }));
      return localFamily.open(uris, 'read-only', { files, readsAll: true });
    }),
  );
  const [a, ...others] = opened;
  for (const other of others) {
    let next = 40n;
    for await (const run of a?.equalRuns?.(other) ?? []) {
      expect(run.firstIndex).toBe(next);
      next += BigInt(run.count);
    }
    expect(next).toBe(3001n);
  }
  for (const instance of opened) await instance.close();
});

test('it stops as soon as the comparison is throttled', async () => {
  const shape = {
    records: Array.from({ length: 30 }, () => recordOf()),
    perSegment: 10,
    firstIndex: 1,
  };
  const open = (): Promise<Instance> =>
    localFamily.open(localFamily.expand(logAt(shape)), 'read-only', { files, readsAll: true });
  const sides = [await open(), await open()] as const;
  const rateLimit: { bytesPerSecond: number | null } = { bytesPerSecond: null };
  const onProgress = (): void => void (rateLimit.bytesPerSecond = 1);
  const { entries } = await readEqualLeaves(sides, {
    readBack: new ReadBack(),
    rateLimit,
    onProgress,
  });
  for (const side of sides) await side.close();
  expect(entries).toBeLessThanOrEqual(10);
});
