/** The comparison of two logs of braft, whatever their segments are. */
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

import { hasCode } from '../../../core/errors.ts';
import type { Instance } from '../../../storage/contracts.ts';
import { compareInstances } from '../../../storage/equivalence/compare.ts';
import { localFamily } from '../../../storage/families/local/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { closed, framed, inProgress, record as recordOf } from '../families/local/braft-files.ts';
import { peersA, raftMeta7 } from '../families/local/opening.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorumshift-equal-'));
afterAll(() => rmSync(directory, { recursive: true }));
let made = 0;

interface LogShape {
  readonly records: readonly Buffer[];
  /** A segment is closed once it has so many records. */
  readonly perSegment: number;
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
  const { records, perSegment } = shape;
  write('log/log_meta', framed('0801'));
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

async function outcomeOf(logs: readonly [string, string], readsAll: boolean): Promise<string> {
  const opened: Instance[] = [];
  try {
    for (const log of logs) {
      const context = { files, readsAll };
      opened.push(await localFamily.open(localFamily.expand(log), 'read-only', context));
    }
    const [a, b] = opened as [Instance, Instance];
    return (await compareInstances(a, b)).equal ? 'equal' : 'different';
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return 'corrupt';
    throw error;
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

test('two logs are equal unless an entry differs or a bit has flipped [EQ-3] [EQ-4]', async () => {
  const perSegment = integer({ min: 1, max: 300 });
  const shape = record({
    records,
    perSegment: tuple(perSegment, perSegment, boolean()),
    flips: anywhereOrNot,
    changed: anywhereOrNot,
    readsAll: boolean(),
  });
  await assertProperty(
    asyncProperty(shape, async ({ flips, changed, readsAll, ...drawn }) => {
      const [one, another, isSame] = drawn.perSegment;
      const others = [...drawn.records];
      if (changed !== null) others[changed % others.length] = recordOf({ payload: 'another' });
      const logs = [
        logAt({ records: drawn.records, perSegment: one }),
        logAt({ records: others, perSegment: isSame ? one : another }, { flips }),
      ] as const;
      const outcome = await outcomeOf(logs, readsAll);
      if (flips !== null) expect(outcome).not.toBe('equal');
      else expect(outcome).toBe(changed === null ? 'equal' : 'different');
    }),
    { numRuns: 60 },
  );
});

test('a record too many at the end of a segment is refused, though all before it are equal [FAM-11]', async () => {
  const log = Array.from({ length: 300 }, (_, i) => recordOf({ payload: `payload ${i}` }));
  const shape = { records: log, perSegment: 100 };
  const logs = [logAt(shape), logAt(shape, { hasMore: true })] as const;
  expect(await outcomeOf(logs, true)).toBe('corrupt');
});
