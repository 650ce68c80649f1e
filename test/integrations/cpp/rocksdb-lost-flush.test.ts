import { readFile, rm, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';

import RocksDb from '@salto-io/rocksdb';
import { beforeAll, describe, expect, test } from 'vitest';

import { encodeMeta } from '../../../storage/engines/engine-records.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import {
  contentsOf,
  converted,
  damagedCopy,
  expectRefused,
  filesOf,
  manifestOf,
  readByCpp,
  readByFamily,
  type Damage,
} from './rocksdb-readers.ts';
import { StoreDriver } from './store-driver.ts';

const [headerBytes, logNumberTag] = [7, 2];

/** Finds the last edit of a short MANIFEST that names a new write-ahead log. */
function lastFlush(manifest: Buffer): { start: number; end: number } {
  let found = { start: 0, end: 0 };
  for (let start = 0; start < manifest.length;) {
    const end = start + headerBytes + manifest.readUInt16LE(start + 4);
    if (manifest[start + headerBytes] === logNumberTag) found = { start, end };
    start = end;
  }
  return found;
}

/** Cuts that edit off, or zeroes its end. The later edits are gone, zeroed or intact. */
async function tearsOfLastFlush(path: string): Promise<Damage[]> {
  const bytes = await readFile(await manifestOf(path));
  const { start, end } = lastFlush(bytes);
  const more = isExhaustive ? [2, 4, 6, 8, 9, 20].map((kept) => start + kept) : [];
  return [start, start + headerBytes, end - 9, ...more]
    .flatMap((at) => [
      bytes.subarray(0, at),
      Buffer.from(bytes.subarray(0, end)).fill(0, at),
      Buffer.from(bytes).fill(0, at),
      Buffer.from(bytes).fill(0, at, end),
    ])
    .map((torn) => async (copy) => writeFile(await manifestOf(copy), torn));
}

async function run(driver: StoreDriver, ...commands: readonly string[]): Promise<void> {
  for (const words of commands) await driver.ok('database', words);
}

/** Opens the database with RocksDB 6.17 itself. */
async function openBare(path: string) {
  const db = new RocksDb(`${path}/db`);
  await promisify(db.open.bind(db))({});
  return {
    put: (key: string, value: Buffer = Buffer.of(1)) =>
      promisify(db.batch.bind(db))([{ type: 'put', key: Buffer.from(key), value }], { sync: true }),
    /** It flushes first only if a key with this prefix is in memory. */
    compact: (prefix: string) =>
      promisify(db.compactRange.bind(db))(Buffer.from(prefix), Buffer.from(`${prefix}~`)),
    close: promisify(db.close.bind(db)),
  };
}

const overwriting = ['vote 2 a', 'truncate-suffix 2', 'append 3 2 2 8'];
const afterFlush = [
  { log: 'is empty', later: [] },
  { log: 'has writes', later: ['append 5 1 2 8'] },
];

describe.skipIf(missing('cpp'))('both stores on RocksDB', { timeout: timeLimits.journey }, () => {
  beforeAll(() => cppPrograms(), buildMs);

  /** Returns an open store, whose table has two entries that its log has overwritten. */
  async function overwritten() {
    const [path, driver] = [await converted(), await StoreDriver.start()];
    // One table to begin with, because a fourth would start a compaction.
    const db = await openBare(path);
    await db.compact('R');
    await db.close();
    await run(driver, `open ${path}`, 'append 1 2 1 8', 'append 3 2 1 8', 'flush', ...overwriting);
    const log = (await filesOf(path, '.log')).at(-1) ?? '';
    return { path, driver, log, logged: await readFile(log) };
  }

  test.for(afterFlush)('refuse a lost flush if the next log $log [FAM-11]', async ({ later }) => {
    const { path, driver } = await overwritten();
    await run(driver, 'flush', ...later, 'close');
    for (const tear of await tearsOfLastFlush(path)) await expectRefused(driver, path, tear);
  });

  test.for(['6.17', '7.8'])(
    'refuse a lost flush of %s whose writes an earlier edit has counted [FAM-11]',
    async (version) => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      const db = await openBare(path);
      await db.put('x');
      await db.compact('R');
      if (version === '6.17') await db.compact('x').then(() => db.put('y'));
      await db.close();
      if (version === '7.8') await run(driver, `open ${path}`, 'append 1 1 1 8', 'close');
      for (const tear of await tearsOfLastFlush(path)) await expectRefused(driver, path, tear);
      expect([await readByFamily(path), await readByCpp(driver, path)]).not.toContain(
        'data.corrupt',
      );
    },
  );

  test.for(afterFlush)(
    'open after a torn flush if the old log is whole, and the next $log [FAM-11]',
    async ({ later }) => {
      const { path, driver, log, logged } = await overwritten();
      await run(driver, 'flush', ...later, 'close');
      const whole = await readByFamily(path);
      await writeFile(log, logged);
      const tears = await tearsOfLastFlush(path);
      for (const tear of tears) {
        const [one, other] = [await damagedCopy(path, tear), await damagedCopy(path, tear)];
        const before = await contentsOf(one);
        expect(await readByFamily(one)).toBe(whole);
        expect(await contentsOf(one)).toEqual(before);
        expect(await readByFamily(one, 'read-write')).toBe(whole);
        expect([await readByCpp(driver, other), await readByFamily(other)]).toEqual([whole, whole]);
      }
      // Only the old log's first write is left.
      await writeFile(log, logged.subarray(0, headerBytes + logged.readUInt16LE(4)));
      for (const tear of tears) await expectRefused(driver, path, tear);
    },
  );

  test('refuse a lost flush without the help of the vote file [FAM-11]', async () => {
    const { path, driver } = await overwritten();
    await run(driver, 'flush', 'append 5 1 2 8', 'close');
    await rm(`${path}/db/quorumshift-vote`);
    for (const tear of await tearsOfLastFlush(path)) await expectRefused(driver, path, tear);
  });

  test.for([
    { term: 1n, votedFor: Buffer.from('a') },
    { term: 2n, votedFor: null },
    { term: 2n, votedFor: Buffer.from('b') },
  ])('refuse a term or vote that contradicts the vote file: %# [FAM-11]', async (meta) => {
    const { path, driver } = await overwritten();
    await run(driver, 'close');
    await expectRefused(driver, path, async (copy) => {
      const db = await openBare(copy);
      await db.put('Rmeta', encodeMeta({ ...meta, auxiliary: new Map() }));
      await db.close();
      // A writer deletes a table that is not listed, unless it refuses first.
      await writeFile(`${copy}/db/000999.sst`, 'unlisted');
    });
  });
});
