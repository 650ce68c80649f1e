import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { writeStamp } from '../../../storage/binding/record/generation-stamp.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { runCli } from '../../cli/run-cli.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { started, type Operator } from '../../host/support/hosts-of-a-test.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms, type Flavour } from './cpp-programs.ts';
import { loneMachine } from './lone-machine.ts';
import { StoreDriver } from './store-driver.ts';

const patience = { timeout: timeLimits.wait };
const flavours: Flavour[] =
  process.env['QUORUMSHIFT_LONG'] === '1' ? ['plain', 'address', 'thread'] : ['plain'];

async function migrate(operator: Operator, target: string): Promise<void> {
  await operator.mirror(target);
  await operator.prove();
  await operator.cutOver();
  await operator.ask((admin, n1) => admin.finalize({ ...n1, deletes: true }));
}

async function listOf({ adminSocket }: { adminSocket: string }): Promise<string> {
  return String((await runCli(['replica', 'list', '--socket', adminSocket])).stdout);
}

async function expectWait(command: string, reason: string): Promise<void> {
  const driver = await StoreDriver.start();
  void driver.ask(command);
  await expect.poll(() => driver.lines.join(), patience).toContain(reason);
  await driver.kill();
}

describe.skipIf(missing('cpp'))(
  'a C++ process without its storage host',
  { timeout: timeLimits.journey },
  () => {
    beforeAll(() => cppPrograms(), buildMs);

    test('creates a replica, which is adopted, migrated, deleted and created again [CUT-21] [CUT-22]', async () => {
      const { place, operator, data, state, open, remove } = await loneMachine({
        isInitialized: false,
      });
      const first = await StoreDriver.start();
      expect(await first.ask(open())).toContain('quorumshift host --init');
      expect((await runCli(['host', '--init', '--config', place.config])).code).toBe(0);
      expect(await first.ok(open())).toBe('process 0');
      await first.ok('append-to-node n1 1');
      await first.kill();
      for (const [file, golden] of [
        ['n1/holder', 'claim-1'],
        ['../../storage-host', 'state-1'],
      ]) {
        const text = await readFile(`${state}/${file}`, 'utf8');
        expect(text.replaceAll(place.directory, '')).toBe(
          await readFile(`test/golden/${golden}.txt`, 'utf8'),
        );
      }

      const host = await started(place);
      expect(await listOf(place)).toContain(`its process, on rocksdb://${data}/n1/log.rocksdb`);
      const node = await StoreDriver.start();
      expect(await node.ok(open())).toBe('process 1');
      await operator.mirror(`sqlite://${data}/mirror`);
      expect(await readEntries(host.client, 'n1', { first: 1n, last: 1n })).toEqual(
        entriesOf(1n, 1n),
      );
      await operator.drop();
      await migrate(operator, `local://${data}/n1`);
      await expect.poll(() => node.ok('node n1'), patience).toBe('process 1');
      await host.end('SIGKILL');

      await expectWait(remove(), 'waits for another process');
      await node.ok('close-node n1');
      // The links are in a cache, which anyone may delete.
      await rm(`${place.directory}/n1`);
      expect(await node.ok(open())).toBe('process 1');
      for (const command of ['close-node n1', remove(), remove()]) await node.ok(command);
      expect(await readdir(`${data}/n1`)).toEqual([]);
      expect(await node.ok(open())).toBe('process 0');

      await started(place);
      const journal = await readJournal(nodeFileLayer, `${state}/n1/journal.jsonl`);
      expect(journal.slice(-2)).toMatchObject([{ event: 'delete' }, { event: 'create' }]);
      await migrate(operator, `rocksdb://${data}/other-disk`);
      await expect.poll(() => node.ok('node n1'), patience).toBe('process 0');
      for (const command of ['append-to-node n1 1', 'close-node n1', remove()])
        await node.ok(command);
      expect(await node.ok(open())).toBe('process 0');
    });

    test('starts empty neither where a replica had state nor beside other data [CUT-14] [CUT-21]', async () => {
      const { data, state, open, remove } = await loneMachine();
      const node = await StoreDriver.start();
      for (const command of [open(), 'append-to-node n1 1', 'close-node n1'])
        await node.ok(command);
      const without = async (path: string, check: () => Promise<void>): Promise<void> => {
        await rename(path, `${path}.away`);
        await check();
        await rm(path, { recursive: true, force: true });
        await rename(`${path}.away`, path);
      };
      await without(data, async () => {
        expect(await node.ask(open())).toContain('log.rocksdb is missing or empty');
        await expectWait(remove(), 'log.rocksdb is missing or empty');
        expect(existsSync(data)).toBe(false);
      });
      await without(state, async () => {
        for (const create of ['rocksdb', 'local', `rocksdb://${data}/elsewhere`])
          expect(await node.ask(open('n1', create))).toMatch('instance.not-empty: ');
      });
      for (const file of [
        'raft_meta/raft_meta',
        'snapshot/snapshot_1/x',
        'db/quorumshift-vote',
        'raft.db',
        'log.quorumshift-host/log_meta',
      ]) {
        await mkdir(dirname(`${data}/n2/${file}`), { recursive: true });
        await writeFile(`${data}/n2/${file}`, 'state');
        expect(await node.ask(open('n2')), file).toMatch('instance.not-empty: ');
        await rm(`${data}/n2`, { recursive: true });
      }
      // A file where a fence could be is not read in full.
      await mkdir(`${data}/n2`);
      await writeFile(`${data}/n2/log`, '');
      await truncate(`${data}/n2/log`, 1 << 30);
      expect(await node.ask(open('n2'))).toMatch('instance.not-empty: ');
      const io = await readFile(`/proc/${node.pid}/io`, 'utf8');
      expect(Number(/rchar: (\d+)/.exec(io)?.[1])).toBeLessThan(1 << 30);
      await rm(`${data}/n2`, { recursive: true });
      for (const [command, code] of [
        [open('n2', `rocksdb://${data}/n1/log.rocksdb`), 'instance.not-empty'],
        [open('n2', `rocksdb://${data}/../outside`), 'path.not-allowed'],
        [open('n2', `rocksdb://${data}/n2/log/inside`), 'client.invalid-argument'],
        [open('n2', 'sqlite'), 'client.invalid-argument'],
        [open('n+2'), 'client.invalid-argument'],
      ] as const) {
        expect(await node.ask(command)).toMatch(`${code}: `);
      }
      expect(await readdir(data)).toEqual(['n1']);
      expect(await node.ok(open())).toBe('process 1');
    });

    test('has its lost storage reported, and its lost record restored or refused [CUT-2] [CUT-14]', async () => {
      const { place, data, state, open } = await loneMachine();
      const node = await StoreDriver.start();
      for (const command of [open(), 'append-to-node n1 1', 'close-node n1'])
        await node.ok(command);
      await started(place);
      await rename(`${data}/n1`, `${data}/renamed`);
      expect(await node.ask(open())).toMatch('replica.storage-lost: ');
      expect(await listOf(place)).toContain(
        `ALARM  kv/n1: storage missing: ${data}/n1/log.rocksdb`,
      );
      expect(await node.ask(open().replaceAll(`${data}/n1`, `${data}/renamed`))).toContain(
        'rename it back',
      );
      await rename(`${data}/renamed`, `${data}/n1`);

      await rm(`${state}/n1/binding.json`);
      expect(await node.ok(open())).toBe('process 1');
      expect(await listOf(place)).not.toContain('ALARM');
      const journal = await readJournal(nodeFileLayer, `${state}/n1/journal.jsonl`);
      expect(journal).toMatchObject([{ event: 'create' }, { event: 'repair' }]);
      await node.ok('close-node n1');

      // The state directory is as if restored from before a migration.
      const replica = { cluster: 'kv', member: 'n1' };
      await writeStamp(nodeFileLayer, `${data}/n1/log.rocksdb`, { replica, generation: 3 });
      for (const name of ['binding.json', 'binding.copy.json']) await rm(`${state}/n1/${name}`);
      expect(await node.ask(open())).toMatch('record.stamp-newer: ');
    });

    test('deletes nothing that a migration has, and an operator can finish its deletion [CUT-22]', async () => {
      const { place, operator, data, state, open, remove } = await loneMachine();
      const [host, node] = [await started(place), await StoreDriver.start()];
      for (const command of [
        open(),
        'close-node n1',
        open(),
        open('n2'),
        'close-node n2',
        open('n2'),
      ])
        await node.ok(command);
      await operator.mirror(`rocksdb://${data}/mirror`);
      await Promise.all([host.end('SIGKILL'), node.kill()]);
      await expectWait(remove(), 'the storage host owns it');
      // An agent enters a migration before the storage host asks for the replica.
      const record = await readFile(`${state}/n2/binding.json`, 'utf8');
      await writeFile(
        `${state}/n2/binding.json`,
        record.replace('"migration": null', '"migration": {}'),
      );
      await expectWait(remove('n2'), 'a migration has');
      await writeFile(`${state}/n2/binding.json`, record);

      const next = await StoreDriver.start();
      await next.ok('fail-sync 2 error');
      expect(await next.ask(remove('n2'))).toMatch('io.failed: ');
      expect(existsSync(`${data}/n2/log.rocksdb/db`)).toBe(true);
      await started(place);
      expect(await listOf(place)).toContain('ALARM  kv/n2: deletion unfinished');
      expect(await next.ask(open('n2'))).toContain('its deletion was interrupted');
      await operator.ask((admin, n1) =>
        admin.delete({ ...n1, replica: 'kv/n2', reason: 'a test' }),
      );
      expect(await next.ok(open('n2'))).toBe('process 0');
    });

    test('waits once for a frozen storage host, and a deletion ends at its limit [CUT-22]', async () => {
      const { place, data, open, remove } = await loneMachine();
      const node = await StoreDriver.start();
      const members = ['n1', 'n2', 'n3', 'n4', 'n5'];
      for (const member of members) {
        for (const command of [open(member), `append-to-node ${member} 1`, `close-node ${member}`])
          await node.ok(command);
      }
      const host = await started(place);
      host.child.kill('SIGSTOP');
      onTestFinished(() => void host.child.kill('SIGCONT'));
      // Each wait leaves a connection in the listener's queue.
      const sockets = async (): Promise<number> =>
        (await readFile('/proc/net/unix', 'utf8')).split(`${place.socket}\n`).length;
      const before = await sockets();
      for (const member of members.slice(1)) expect(await node.ok(open(member))).toBe('process 1');
      // The second one watches for a handover.
      expect((await sockets()) - before).toBeOneOf([1, 2]);
      const limited = `${remove()} rocksdb`;
      // That many attempts fill the queue.
      for (let left = 520; left > 0; left -= 1)
        expect(await node.ask(limited)).toMatch('client.timeout: ');

      host.child.kill('SIGCONT');
      await node.ok('close-node n2');
      await node.ok(remove('n2'));
      await rename(`${data}/n1`, `${data}/renamed`);
      // Only the storage host reports this code, so the process asks it again.
      await expect.poll(() => node.ask(open()), patience).toMatch('replica.storage-lost: ');
      await host.end('SIGKILL');
      expect(await node.ask(limited)).toMatch(/^client.timeout: .*is missing or empty/);
      await rename(`${data}/renamed`, `${data}/n1`);
      expect(await node.ok(open())).toBe('process 1');
    });

    test.for(['rocksdb', 'local'])(
      'ends at each sync of a creation and a deletion of %s, and continues [CUT-21] [CUT-22]',
      async (create) => {
        const { data, open, remove } = await loneMachine();
        const node = await StoreDriver.start();
        const isCut = async (command: string, sync: number): Promise<boolean> => {
          const mortal = await StoreDriver.start();
          await mortal.ok('fail-sync', sync, 'exit');
          const answer = await mortal.ask(command);
          await mortal.kill();
          expect(answer).toMatch(/^(ok|ended)/);
          return answer.startsWith('ended');
        };
        let sync = 0;
        for (let hasMore = true; hasMore;) {
          sync += 1;
          const member = `n${sync}`;
          hasMore = await isCut(open(member, create), sync);
          expect(await node.ok(open(member, create))).toBe('process 0');
          await node.ok('append-to-node', member, 1);
          await node.ok('close-node', member);
          if (await isCut(remove(member), sync)) {
            hasMore = true;
            expect(await node.ask(open(member, create))).toMatch(
              /deletion was interrupted|^ok process 0/,
            );
            await node.ok('close-node', member);
            await node.ok(remove(member));
          }
          expect(await readdir(`${data}/${member}`)).toEqual([]);
        }
        expect(sync).toBeGreaterThan(10);
      },
    );

    test.for(flavours)('has no thread and no connection for each replica (%s)', async (flavour) => {
      const { place, operator, data, open } = await loneMachine();
      const node = await StoreDriver.start(flavour);
      const count = async (what: string): Promise<number> =>
        (await readdir(`/proc/${node.pid}/${what}`)).length;
      const members = Array.from({ length: 40 }, (_, i) => `n${i + 1}`);
      for (const member of members) await node.ok(open(member, 'local'));
      const connected = async (): Promise<number> =>
        (await operator.ask((admin) => admin.list())).filter((one) => one.process).length;
      const host = await started(place);
      await expect.poll(connected, patience).toBe(40);
      await host.end('SIGKILL');
      await started(place);
      await expect.poll(connected, patience).toBe(40);
      await expect.poll(() => count('task'), patience).toBeLessThan(6);
      // Three locks and the segment.
      expect(await count('fd')).toBeLessThan(40 * 4 + 20);

      // A replica that cannot be handed over delays no other one.
      await writeFile(`${place.directory}/n1.busy`, '');
      const mirror = (member: string): Promise<void> =>
        operator.ask((admin, n1) =>
          admin.mirror(
            {
              ...n1,
              replica: `kv/${member}`,
              target: `local://${data}/${member}-new`,
              bytesPerSecond: null,
            },
            () => {},
          ),
        );
      const delayed = mirror('n1');
      await Promise.all(['n2', 'n3', 'n4'].map(mirror));
      for (const member of members.slice(20)) await node.ok('close-node', member);
      await rm(`${place.directory}/n1.busy`);
      await delayed;
      await operator.drop();
      await expect.poll(() => node.ok('node n1'), patience).toBe('process 0');
      await expect.poll(connected, patience).toBe(20);
    });

    test('keeps all write buffers within one budget, and names a lack of descriptors', async () => {
      const { data, open } = await loneMachine();
      const node = await StoreDriver.start();
      for (let n = 1; n <= 16; n += 1) {
        await node.ok(open(`n${n}`));
        await node.ok(`append-to-node n${n} 1`, 5 << 20);
      }
      // The write-ahead logs have what the buffers have.
      const unflushed = async (): Promise<number> => {
        const logs = (await readdir(data, { recursive: true })).filter((name) =>
          name.endsWith('.log'),
        );
        const all = await Promise.all(logs.map((name) => stat(`${data}/${name}`)));
        return all.reduce((sum, { size }) => sum + size, 0);
      };
      await expect.poll(unflushed, patience).toBeLessThan(32 << 20);

      await node.ok('close-node n1');
      const used = (await readdir(`/proc/${node.pid}/fd`)).length;
      const limit = (most: number): unknown =>
        execFileSync('prlimit', [`--pid=${node.pid}`, `--nofile=${most}:`]);
      for (const most of [3, used + 2, used + 8]) {
        limit(most);
        expect(await node.ask(open())).toContain('Too many open files');
      }
      limit(1024);
      expect(await node.ok(open())).toBe('process 1');
    });
  },
);
