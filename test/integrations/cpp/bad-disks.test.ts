import { execFileSync, spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, rm, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { leaveFree, mayFormat, mountImage } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';
import { StoreDriver } from './store-driver.ts';

const noSpace = /^io.failed: .*No space left/;

/** Returns a path on a new, small file system, and one beside it. */
async function twoDisks(type: string): Promise<{ bad: string; healthy: string }> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-disks-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const bad = join(root, 'bad');
  if (type === 'tmpfs') {
    await mkdir(bad);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'quorumshift-test', bad]);
    onTestFinished(() => void execFileSync('umount', [bad]));
  } else {
    mountImage(bad, type);
  }
  return { bad, healthy: join(root, 'healthy') };
}

async function run(driver: StoreDriver, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await driver.ok('database', command);
}

/** Appends until the disk is full, and returns the number of acknowledged entries. */
async function fill(driver: StoreDriver): Promise<number> {
  for (let count = 0; ; count += 1) {
    const answer = await driver.ask('database append', count + 1, 1, 1, 100_000);
    if (answer === 'ok') continue;
    expect(answer).toMatch(noSpace);
    return count;
  }
}

/** Expects the acknowledged entries, which the failed one may follow. */
async function expectEntries(driver: StoreDriver, count: number): Promise<void> {
  const entries = new RegExp(`^1 1:( 1:100000){${count},${count + 1}}$`);
  expect(await driver.ok('database dump')).toMatch(entries);
}

describe.skipIf(missing('cpp'))('the C++ store on a bad disk [FAM-13]', () => {
  beforeAll(() => cppPrograms(), buildMs);

  test.for(isExhaustive ? ['ext4', 'xfs', 'btrfs'] : ['ext4'])(
    'a full %s fails only its own stores, also when they close and open [I1]',
    async (type, { skip }) => {
      skip(!mayFormat(type), `needs mkfs.${type} and the right to mount`);
      const { bad, healthy } = await twoDisks(type);
      const driver = await StoreDriver.start();
      await run(
        driver,
        `create ${bad}/idle`,
        `open ${bad}/idle`,
        'append 1 3 1 100000',
        'set-aside',
      );
      await run(driver, `create ${bad}/busy`, `open ${bad}/busy`);
      await leaveFree(bad, 4);
      // This also takes the blocks that are reserved for root.
      const rest = 'head -c 2M /dev/zero > spare; cat /dev/zero > rest; rm spare; sync -f .';
      spawnSync('sh', ['-c', rest], { cwd: bad });
      const count = await fill(driver);
      await run(driver, 'close');
      const next = await StoreDriver.start();
      // Some file systems still have room for small files.
      for (const one of [driver, next]) {
        for (const command of [`open ${bad}/busy`, `create ${bad}/new-${one.pid}`, 'close'])
          expect(await one.ask('database', command)).toMatch(/^ok|^io.failed: .*No space left/);
      }
      await run(driver, `create ${healthy}`, `open ${healthy}`, 'append 1 1 1 8', 'flush');
      expect(await driver.end()).toBe(0);

      execFileSync('sh', ['-c', 'rm filler; sync -f .'], { cwd: bad });
      await run(next, `open ${bad}/idle`);
      await expectEntries(next, 3);
      await run(next, `open ${bad}/busy`);
      await expectEntries(next, count);
      await run(next, 'vote 2 peer');
    },
  );

  test.skipIf(!mayMount())(
    'space runs out at each page of a restart and of a flush, and the log stays readable [I1] [FAM-11]',
    async () => {
      const { bad, healthy: saved } = await twoDisks('tmpfs');
      const path = `${bad}/instance`;
      const leavePages = async (pages: number): Promise<void> => {
        const { blocks, bfree, bsize } = await statfs(bad);
        execFileSync('mount', ['-o', `remount,size=${(blocks - bfree + pages) * bsize}`, bad]);
      };
      const [killed, driver] = [await StoreDriver.start(), await StoreDriver.start()];
      await run(killed, `create ${path}`, `open ${path}`);
      await leavePages(380);
      const count = await fill(killed);
      await killed.kill();
      execFileSync('cp', ['-r', path, saved]);

      const succeedsWith = async (pages: number, command: string): Promise<boolean> => {
        await leavePages(pages);
        const answer = await driver.ask('database', command);
        if (answer !== 'ok') expect(answer).toMatch(noSpace);
        await run(driver, 'close');
        await leavePages(2000);
        const instance = await family.open(family.expand(`rocksdb://${path}`), 'read-only', {
          files,
        });
        const { lastIndex } = instance.state();
        await instance.close();
        expect(lastIndex).toBeGreaterThanOrEqual(count);
        await run(driver, `open ${path}`);
        await expectEntries(driver, Number(lastIndex));
        await run(driver, 'close');
        await rm(path, { recursive: true });
        execFileSync('cp', ['-r', saved, path]);
        return answer === 'ok';
      };
      let pages = 15;
      while (!(await succeedsWith(pages, `open ${path}`))) pages += 1;
      // The store itself refuses to open with fewer than 16.
      expect(pages).toBeGreaterThan(18);
      for (pages = 0; ; pages += 1) {
        await run(driver, `open ${path}`, `append ${count + 1} 1 1 100000`);
        if (await succeedsWith(pages, 'flush')) break;
      }
      expect(pages).toBeGreaterThan(0);
    },
  );

  test.skipIf(!mayMount())(
    'while syncs hang on one disk, a store on another one commits and frees its space',
    async () => {
      const { bad, healthy } = await twoDisks('tmpfs');
      const driver = await StoreDriver.start();
      const hangs = (name: string): Promise<void> =>
        expect.poll(() => driver.lines.join()).toContain(`hangs: ${bad}/${name}`);
      await run(driver, `create ${bad}/flushes`, `open ${bad}/flushes`, 'append 1 70 1 100000');
      await run(driver, 'set-aside', `create ${bad}/compacts`, `open ${bad}/compacts`);
      await run(driver, 'append 1 300 1 100000', 'flush');
      // The truncation's flush writes the next table, and its compaction a later one.
      const names = await readdir(`${bad}/compacts/db`);
      const last = Math.max(...names.map((name) => Number.parseInt(name, 10) || 0));
      await driver.ok('hang-syncs', `${bad}/compacts/db/!(*0${last + 2}).sst`);
      await run(driver, 'truncate-prefix 300', 'set-aside');
      await hangs('compacts');
      await driver.ok('hang-syncs', `${bad}/*`);
      // Beyond the budget of write buffers, the idle store has the largest one.
      for (let n = 0; n < 6; n += 1) {
        await run(driver, 'set-aside', `create ${healthy}/${n}`, `open ${healthy}/${n}`);
        await run(driver, 'append 1 50 1 100000');
      }
      await hangs('flushes');

      for (let first = 51; first < 500; first += 50)
        await run(driver, `append ${first} 50 1 100000`);
      await run(driver, 'truncate-prefix 501');
      const tables = async (): Promise<number> =>
        (await readdir(`${healthy}/5/db`)).filter((name) => name.endsWith('.sst')).length;
      await expect.poll(tables).toBeLessThan(3);
      await run(driver, 'close');
    },
  );
});
