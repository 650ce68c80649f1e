import { execFileSync } from 'node:child_process';
import { cp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import RocksDb from '@salto-io/rocksdb';
import { beforeAll, describe, expect, test } from 'vitest';

import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { openRocksDbStore } from '../../../storage/families/rocksdb/engine.ts';
import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';
import { applyToInstance, applyToModel, emptyModel } from '../../../storage/testing/state-model.ts';
import { isExhaustive, seed } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import {
  contentsOf,
  convert,
  converted,
  expectRefused,
  filesOf,
  freshPath,
  manifestOf,
  opened,
  readByCpp,
  readByFamily,
  urisOf,
  type Damage,
} from './rocksdb-readers.ts';
import { appending, dumpText, randomChange } from './rocksdb-turns.ts';
import { StoreDriver } from './store-driver.ts';

/** Has RocksDB replace all tables with one, in the last edit of its MANIFEST. */
async function mergeTables(driver: StoreDriver, path: string): Promise<void> {
  // RocksDB merges only tables that overlap, so some entries are replaced first.
  for (const words of [`open ${path}`, 'truncate-suffix 20', 'append 21 9 2 8', 'close'])
    await driver.ok('database', words);
  const db = new RocksDb(`${path}/db`);
  await promisify(db.open.bind(db))({});
  await promisify(db.compactRange.bind(db))(Buffer.of(0), Buffer.of(255));
  await promisify(db.close.bind(db))();
  expect(await filesOf(path, '.sst')).toHaveLength(1);
}

/** Returns two damages: this MANIFEST with zeros for its end, and without its end. */
function tearsOf(manifest: Buffer): Damage[] {
  const kept = manifest.length - 9;
  return [Buffer.from(manifest).fill(0, kept), manifest.subarray(0, kept)].map(
    (torn) => async (path) => writeFile(await manifestOf(path), torn),
  );
}

describe.skipIf(missing('cpp'))(
  'the C++ store on RocksDB [FAM-13]',
  { timeout: timeLimits.journey },
  () => {
    beforeAll(() => cppPrograms(), buildMs);

    test(`takes turns with the family, and is killed: both find the model’s state (seed ${seed}) [I1] [LOG-2]`, async () => {
      const [path, random] = [await converted(), seededRandom(seed)];
      const auxiliary = new Map([
        ['a "key": [é\\', Buffer.of(0, 255)],
        ['write', Buffer.of()],
      ]);
      await opened(path, 'read-write', (instance) => instance.apply({ meta: { auxiliary } }));
      let model = emptyModel;
      const next = (isLarge = false) => {
        const change = isLarge
          ? appending(model, { count: 1, bytes: 9 << 20 })
          : randomChange(model, random);
        model = applyToModel(model, change.mutation);
        return change;
      };
      for (let turn = 0; turn < (isExhaustive ? 150 : 20); turn += 1) {
        const driver = await StoreDriver.start();
        await driver.ok('database open', path);
        for (let left = 6; left > 0; left -= 1) {
          expect(await driver.ok('database dump')).toBe(dumpText(model));
          await driver.ok('database', ...next(turn === 3 && left === 1).words);
          if (random.below(8) === 0) await driver.ok('database flush');
        }
        const before = model;
        const answer = driver.ask('database', ...next().words);
        // Each turn of the event loop gives the write a little more time.
        for (let left = random.below(8); left > 0; left -= 1) await stat(path);
        await (random.below(4) === 0 ? driver.end() : driver.kill());
        const found = await readByFamily(path);
        if ((await answer) !== 'ok' && found === dumpText(before)) model = before;
        expect(found).toBe(dumpText(model));
        if (turn % 3 === 0) continue;
        await opened(path, 'read-write', async (instance) => {
          expect(instance.state().meta.auxiliary).toEqual(auxiliary);
          for (let left = 4; left > 0; left -= 1)
            await applyToInstance(instance, next(turn === 7 && left === 1).mutation);
        });
      }
    });

    test.each(['6.17-tables', '6.17-large', '6.17-tree', 'format6-killed'])(
      'reads the golden database %s once it is converted, which keeps its digest',
      async (name) => {
        const [path, golden] = [await freshPath(), `test/golden/databases/rocksdb-${name}`];
        execFileSync('tar', ['xzf', `${golden}.tar.gz`, '-C', join(path, '..')]);
        const driver = await StoreDriver.start();
        expect(await readByCpp(driver, path)).toBe('client.needs-host');
        await convert(path);
        // The store relies on terms that never fall, as in any Raft log, but not in these.
        const sizes = (dump: string) => dump.replaceAll(/ \d+:/g, ' ');
        expect(sizes(await readByCpp(driver, path))).toBe(sizes(await readByFamily(path)));
        const { root } = await opened(path, 'read-write', (instance) => digestInstance(instance));
        expect(await readFile(`${golden}.digest.json`, 'utf8')).toContain(root);
      },
    );

    test(`judges a damaged write-ahead log as the family does (seed ${seed}) [FAM-11]`, async () => {
      const [path, random] = [await converted(), seededRandom(seed)];
      const [writer, reader] = [await StoreDriver.start(), await StoreDriver.start()];
      await writer.ok('database open', path);
      for (let index = 1; index <= 100; index += 1)
        await writer.ok('database append', index, 1, 1, 500);
      await writer.ok('database vote 2 peer');
      await writer.kill();
      const log = (await filesOf(path, '.log')).at(-1) ?? '';
      const [bytes, whole] = [await readFile(log), await readByFamily(path)];
      const expectOf = async (damaged: Buffer, expected: string) => {
        const copy = await freshPath();
        await cp(path, copy, { recursive: true });
        await writeFile(log.replace(path, copy), damaged);
        expect([await readByFamily(copy), await readByCpp(reader, copy)]).toEqual([
          expected,
          expected,
        ]);
      };
      // The vote file has the torn write, and shows that those before it were acknowledged.
      await expectOf(bytes.subarray(0, -9), whole);
      await expectOf(bytes.subarray(0, -900), 'data.corrupt');
      await rm(join(path, 'db/quorumshift-vote'));
      await expectOf(Buffer.from(bytes).fill(0, 4096, 8192), 'data.corrupt');
      for (const at of [
        0,
        4,
        5,
        6,
        bytes.length - 1,
        ...Array.from({ length: 10 }, () => random.below(32_000)),
      ]) {
        const flipped = Buffer.from(bytes);
        flipped.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
        await expectOf(flipped, 'data.corrupt');
      }
    });

    test.for(['flush', 'compaction'])(
      'after a %s, both sides drop a last MANIFEST edit that ends in zeros, and more zeros only if the log proves that nothing is lost [FAM-11]',
      async (last) => {
        const [path, driver] = [await converted(), await StoreDriver.start()];
        for (const words of [
          `open ${path}`,
          'append 1 50 1 8',
          'flush',
          'append 51 9 1 8',
          'close',
        ])
          await driver.ok('database', words);
        // The tables that a compaction has deleted must not count as missing.
        if (last === 'compaction') await mergeTables(driver, path);
        const [bytes, whole] = [await readFile(await manifestOf(path)), await readByFamily(path)];
        // The first edit serves as one that was being written when the power failed.
        const torn = Buffer.from(bytes.subarray(0, 7 + bytes.readUInt16LE(4))).fill(0, 20);
        const readers = [
          readByFamily,
          (copy: string) => readByCpp(driver, copy),
          (copy: string) => readByFamily(copy, 'read-write'),
        ];
        for (const read of readers) {
          const copy = await freshPath();
          await cp(path, copy, { recursive: true });
          await writeFile(await manifestOf(copy), Buffer.concat([bytes, torn, Buffer.alloc(40)]));
          expect(await read(copy)).toBe(last === 'flush' ? whole : 'data.corrupt');
          await rm(copy, { recursive: true });
          await cp(path, copy, { recursive: true });
          await writeFile(await manifestOf(copy), Buffer.concat([bytes, torn]));
          expect([await read(copy), await readByFamily(copy)]).toEqual([whole, whole]);
        }
      },
    );

    test('both sides refuse a lost table and a torn edit that RocksDB has acted on, and delete nothing [FAM-11]', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      for (const words of [`open ${path}`, 'append 1 50 1 8', 'flush', 'close'])
        await driver.ok('database', words);
      await expectRefused(driver, path, async (copy) =>
        rm((await filesOf(copy, '.sst')).at(-1) ?? ''),
      );

      await mergeTables(driver, path);
      const merged = await readFile(await manifestOf(path));
      for (const tear of tearsOf(merged)) await expectRefused(driver, path, tear);
    });

    test('a compressed write-ahead log and newer tables are refused as a newer format [FAM-11]', async () => {
      const driver = await StoreDriver.start();
      const log = await converted();
      const readable = 'block_based_table_factory={checksum=kCRC32c;format_version=4}';
      await driver.ok('database write-foreign', `${log}/db`, `wal_compression=kZSTD;${readable}`);
      expect([await readByFamily(log), await readByCpp(driver, log)]).toEqual([
        'format.newer',
        'format.newer',
      ]);
      for (const options of [
        'block_based_table_factory={checksum=kXXH3}',
        `compression=kLZ4Compression;${readable}`,
      ]) {
        const path = await converted();
        await driver.ok('database write-foreign', `${path}/db`, options);
        expect(await readByFamily(path)).toBe('format.newer');
      }
    });

    test('leaves a database of a newer format unchanged', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      const store = await openRocksDbStore({ path: `${path}/db`, mode: 'read-write', bulk: false });
      const records = new Map([['format', Buffer.from('quorumshift-rocksdb/8')]]);
      await store.write({ chunks: [], records, durable: true });
      await store.close();
      const before = await contentsOf(path);
      expect(await readByCpp(driver, path)).toBe('format.newer');
      expect(await contentsOf(path)).toEqual(before);
    });

    test('refuses what breaks the rules of a log, and a second writer [LOG-4] [LOG-6]', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      for (const words of [`open ${path}`, 'reset 5', 'vote 3 a', 'append 5 1 3 8'])
        await driver.ok('database', words);
      for (const [words, code] of [
        ['append 7 1 3 8', 'log.gap'],
        ['append 6 1 2 8', 'log.term-falls'],
        ['truncate-suffix 3', 'log.truncate-below-first'],
        ['reset -1', 'limit.exceeded'],
        ['vote 2 a', 'meta.term-falls'],
        ['vote 3 b', 'meta.vote-changes'],
        [`open ${path}`, 'instance.locked'],
      ] as const) {
        expect(await driver.ask('database', words)).toMatch(`${code}: `);
      }
      expect(await driver.ok('database dump')).toBe('5 3:a 3:8');
      expect(await readByFamily(path)).toBe('instance.locked');
      expect(await family.logRange?.(urisOf(path), { files })).toEqual({
        firstIndex: 5n,
        lastIndex: 5n,
      });
    });

    test('frees the space of a truncated prefix without further writes', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      for (const words of [`open ${path}`, 'append 1 400 1 100000', 'flush'])
        await driver.ok('database', words);
      const tableBytes = async () => {
        const tables = await Promise.all((await filesOf(path, '.sst')).map((file) => stat(file)));
        return tables.reduce((sum, { size }) => sum + size, 0);
      };
      const before = await tableBytes();
      await driver.ok('database truncate-prefix 400');
      await expect.poll(tableBytes).toBeLessThan(before / 10);
      await driver.ok('database close');
      expect(await readByFamily(path)).toBe('400 1: 1:100000');
    });

    test('keeps neither truncated entries nor the traces of a thousand truncations', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      const storedBytes = async () => {
        const paths = [...(await filesOf(path, '.sst')), ...(await filesOf(path, '.log'))];
        const all = await Promise.all(paths.map((file) => stat(file)));
        return all.reduce((sum, { size }) => sum + size, 0);
      };
      for (const words of [`open ${path}`, 'append 1 60 1 100000', 'truncate-prefix 61'])
        await driver.ok('database', words);
      await expect.poll(storedBytes).toBeLessThan(50_000);
      for (let index = 61; index <= 1060; index += 1) {
        await driver.ok('database append', index, 1, 1, 8);
        await driver.ok('database truncate-prefix', index);
      }
      await expect.poll(storedBytes).toBeLessThan(50_000);
      for (const words of ['reset 5', 'append 5 1 1 8', 'append 6 1 1 8', 'reset 2', 'close'])
        await driver.ok('database', words);
      expect(await readByCpp(driver, path)).toBe('2 1:');
    });

    test('idle stores keep none of the entries that they have read in memory', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      for (const words of [`open ${path}`, 'append 1 96 1 65536', 'flush', 'dump', 'close'])
        await driver.ok('database', words);
      const mibAfter = async (stores: number): Promise<number> => {
        for (let left = stores; left > 0; left -= 1) {
          const copy = await freshPath();
          await cp(path, copy, { recursive: true });
          for (const words of [`open ${copy}`, 'dump', 'set-aside'])
            await driver.ok('database', words);
        }
        const status = await readFile(`/proc/${driver.pid}/status`, 'utf8');
        return Number(/RssAnon:\s*(\d+)/.exec(status)?.[1]) / 1024;
      };
      const before = await mibAfter(4);
      expect((await mibAfter(32)) - before).toBeLessThan(32);
    });

    test('both sides refuse a database that has lost its write-ahead log [FAM-11]', async () => {
      const [path, writer] = [await converted(), await StoreDriver.start()];
      for (const words of [`open ${path}`, 'append 1 50 1 8', 'flush', 'append 51 100 1 8'])
        await writer.ok('database', words);
      await writer.kill();
      for (const log of await filesOf(path, '.log')) await rm(log, { force: true });
      expect(await readByCpp(await StoreDriver.start(), path)).toBe('data.corrupt');
      expect(await readByFamily(path)).toBe('data.corrupt');
    });

    test('keeps to its key prefix', async () => {
      const [path, driver] = [await converted(), await StoreDriver.start()];
      const store = await openRocksDbStore({ path: `${path}/db`, mode: 'read-only', bulk: false });
      const records = await store.records();
      await store.close();
      const db = new RocksDb(`${path}/db`);
      await promisify(db.open.bind(db))({});
      const copies = [...records].map(([name, value]) => ({
        type: 'put' as const,
        key: Buffer.from(`g/R${name}`),
        value,
      }));
      await promisify(db.batch.bind(db))(copies, { sync: true });
      await promisify(db.close.bind(db))();
      const other = [
        `open ${path} g/`,
        'append 1 3 1 4',
        'reset 9',
        'vote 2 a',
        'append 9 1 2 4',
        'close',
      ];
      for (const words of [`open ${path}`, 'append 1 1 1 8', 'close', ...other])
        await driver.ok('database', words);
      expect(await readByCpp(driver, `${path} g/`)).toBe('9 2:a 2:4');
      expect(await readByCpp(driver, path)).toBe('1 1: 1:8');
    });
  },
);
