/** The plug-in of integrations/braft in a cluster of real braft. */
import { execFileSync } from 'node:child_process';
import { mkdir, readdir, readFile, rename, rm, statfs, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { repeatedly } from '../cpp/repeatedly.ts';
import { BraftCluster } from './braft-cluster.ts';
import { braftPrograms, type BraftPrograms } from './braft-programs.ts';
import { Counters, prepareMachine } from './counters.ts';

describe.skipIf(missing('braft'))('a braft cluster on the storage host', () => {
  let programs: BraftPrograms;
  let cluster: BraftCluster | null = null;

  beforeAll(async () => {
    programs = await braftPrograms();
  }, timeLimits.longJourney);

  afterEach(async () => {
    await cluster?.remove();
    cluster = null;
  });

  test(
    'directories of plain braft are adopted, and the leader and a follower migrate under load: no write is lost or fails, and nobody is elected [CUT-1]',
    async () => {
      const braft = await BraftCluster.create(programs);
      cluster = braft;
      for (const name of braft.names) braft.startNode(name, 'plain');
      await braft.leader();
      await braft.load({ seconds: 1 });
      for (const name of braft.names) await braft.end(`${name} node`, 'SIGTERM');

      braft.startAll();
      const leader = await braft.leader();
      const follower = braft.names.find((name) => name !== leader) ?? '';
      const term = (await braft.status(leader)).get('term');
      const stopWriting = repeatedly(async () => {
        expect(await braft.load({ seconds: 2 })).toMatchObject({ lost: 0, failed: 0 });
      });
      for (const name of [leader, follower]) {
        await braft.migrate(name, `rocksdb://${braft.directory(name)}/moved`);
      }
      await stopWriting();
      expect((await braft.status(leader)).get('term')).toBe(term);
      expect(await braft.load({ seconds: 0, everyNode: true })).toMatchObject({ lost: 0 });
    },
    timeLimits.journey,
  );

  test(
    'three nodes move to rocksdb under load, run there without any storage host, and return to plain braft [CUT-10] [FAM-13]',
    async () => {
      const braft = await BraftCluster.create(programs);
      cluster = braft;
      const onAll = (work: (name: string) => Promise<unknown>) =>
        Promise.all(braft.names.map(work));
      const expectAll = async () => {
        await braft.leader();
        const { lost, acknowledged } = await braft.load({
          seconds: 1,
          writers: 1,
          everyNode: true,
        });
        expect({ lost, commits: acknowledged > 0 }).toEqual({ lost: 0, commits: true });
      };
      const moveAll = async (target: (directory: string) => string, times: number) => {
        const stopWriting = repeatedly(async () => {
          expect(await braft.load({ seconds: 2, writers: 1 })).toMatchObject({ lost: 0 });
          await onAll((name) => braft.snapshot(name));
        });
        await onAll((name) => braft.migrate(name, target(braft.directory(name))));
        await onAll((name) => braft.handedBack(name, times));
        await stopWriting();
      };
      const snapshotsIn = async (name: string, path: string) =>
        (await readdir(join(braft.directory(name), path))).filter((one) => /\d$/.test(one));
      braft.startAll();
      await expectAll();
      await onAll((name) => braft.snapshot(name));
      await moveAll((directory) => `rocksdb://${directory}/moved`, 1);
      expect(await snapshotsIn('n1', 'storage/kv.snapshots')).toEqual([]);
      expect(await snapshotsIn('n1', 'moved/snapshots')).toHaveLength(1);

      await onAll((name) => braft.end(`${name} host`, 'SIGKILL'));
      await expectAll();
      await onAll((name) => braft.end(`${name} node`, 'SIGKILL'));
      for (const name of ['n1', 'n2']) braft.startNode(name);
      const leader = await braft.leader();
      // The second one drops the entries that n3 needs.
      for (let taken = 0; taken < 2; taken += 1) {
        await braft.load({ seconds: 1, writers: 1 });
        await braft.snapshot(leader);
      }
      braft.startNode('n3');
      await expectAll();
      expect(await snapshotsIn('n3', 'moved/snapshots')).toEqual(
        await snapshotsIn(leader, 'moved/snapshots'),
      );

      for (const name of braft.names) braft.startHost(name);
      await onAll((name) =>
        braft.until(
          'the storage host runs',
          async () => (await braft.replica(name, ['show'])) !== '',
        ),
      );
      await moveAll((directory) => `local://${directory}/storage/kv`, 2);
      await onAll((name) => braft.end(`${name} node`, 'SIGTERM'));
      await onAll((name) => braft.replica(name, ['release']));
      for (const name of braft.names) braft.startNode(name, 'plain');
      await expectAll();
    },
    timeLimits.journey,
  );

  test.skipIf(process.getuid?.() !== 0).for(['local', 'rocksdb'])(
    'a full disk fails a snapshot on %s and keeps the log, and a start names the cause [I1]',
    async (family) => {
      const flags = ['--socket={dir}/host.sock&retry_seconds=1'];
      const braft = await BraftCluster.create(programs, { flags });
      cluster = braft;
      const disk = join(braft.directory('n1'), 'disk');
      await mkdir(disk, { recursive: true });
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256m', 'tmpfs', disk]);
      const leavePages = async (pages: number) => {
        const { blocks, bfree, bsize } = await statfs(disk);
        execFileSync('mount', ['-o', `remount,size=${(blocks - bfree + pages) * bsize}`, disk]);
      };
      try {
        braft.startAll();
        await braft.until('a write', async () => braft.put(await braft.leader(), 'kv'));
        await braft.until(
          'n1 has it',
          async () => Number((await braft.status('n1')).get('known_applied_index')) > 1,
        );
        await braft.migrate('n1', `${family}://${disk}/moved`);
        await braft.handedBack('n1');
        await braft.end('n1 host', 'SIGKILL');
        // The service's file fits, and braft's meta file does not.
        await leavePages(1);
        await expect(braft.snapshot('n1')).rejects.toThrow('took no snapshot');
        expect(await readFile(join(disk, '../node.log'), 'utf8')).toContain('so the log is kept');
        await braft.end('n1 node', 'SIGKILL');
        if (family === 'rocksdb') {
          await leavePages(0);
          braft.startNode('n1');
          expect(await braft.ended('n1 node')).toBe(1);
          expect(await braft.logs()).toMatch(/Cannot open the replica.*No space left/);
        }
        await leavePages(50_000);
        braft.startNode('n1');
        await braft.until('n1 has its log', async () =>
          /^\[1, [2-9]/.test((await braft.status('n1')).get('storage') ?? ''),
        );
      } finally {
        execFileSync('umount', ['--lazy', disk]);
      }
    },
  );

  test.skipIf(process.getuid?.() !== 0)(
    'a disk that fills under writes on rocksdb fails only its own group [FAM-13]',
    async () => {
      const braft = await BraftCluster.create(programs, { groups: ['kv', 'other'] });
      cluster = braft;
      const disk = join(braft.directory('n1'), 'storage/kv');
      await prepareMachine(braft.directory('n1'));
      await mkdir(disk, { recursive: true });
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'tmpfs', disk]);
      try {
        // With n3 down, every commit needs n1.
        const flags = ['--socket={dir}/host.sock&create=rocksdb'];
        braft.startNode('n1', 'host', flags);
        braft.startNode('n2', 'plain', ['--election_timeout_ms=600000']);
        await braft.until('kv takes writes', () => braft.put('n1', 'kv'));
        const { blocks, bfree, bsize } = await statfs(disk);
        execFileSync('mount', ['-o', `remount,size=${(blocks - bfree) * bsize}`, disk]);
        while ((await braft.status('n1')).get('state') !== 'ERROR') await braft.put('n1', 'kv');
        await braft.until('the other group takes writes', () => braft.put('n1', 'other'));

        execFileSync('mount', ['-o', 'remount,size=64m', disk]);
        await Promise.all([braft.end('n1 node', 'SIGTERM'), braft.end('n2 node', 'SIGTERM')]);
        braft.startNode('n1', 'host', flags);
        braft.startNode('n2', 'plain');
        await braft.until('kv takes writes again', async () =>
          braft.put(await braft.leader(), 'kv'),
        );
      } finally {
        execFileSync('umount', ['--lazy', disk]);
      }
    },
  );

  test.for(['rocksdb', 'local'])(
    'groups are created on %s, lose their caches and are deleted, and no storage host ever runs [CUT-21] [CUT-22]',
    async (family) => {
      cluster = await BraftCluster.create(programs);
      const data = join(cluster.data, 'groups');
      const known = await prepareMachine(cluster.data);
      const run = (parameters = `${known}&create=${family}&retry_seconds=1`) => {
        const counters = new Counters(programs.counters, data, parameters);
        onTestFinished(() => counters.kill());
        return counters;
      };
      const first = run();
      for (const command of ['start 3', 'snapshot 3', 'commit 2 100']) await first.ask(command);
      await first.kill();
      await rename(data, `${data}.unmounted`);
      await expect(run().ask('start 3')).rejects.toThrow('is missing or empty');
      await rm(data, { recursive: true });
      await rename(`${data}.unmounted`, data);
      if (family === 'rocksdb')
        await expect(run('').ask('start 1')).rejects.toThrow('Cannot start');

      await rm(join(data, 'g0/snapshot.cache'), { recursive: true });
      const second = run(known);
      expect(await second.ask('start 3')).toBe(15);
      await second.ask('delete');
      expect(await readdir(data, { recursive: true })).toEqual(['g0', 'g1', 'g2']);
      // A reboot removes the link beside the socket.
      await rm(join(cluster.data, 'host.sock.state'));
      const third = run(`${known}&state=${cluster.data}/state&create=${family}&retry_seconds=1`);
      expect(await third.ask('start 3')).toBe(0);
      // Only a storage host may delete a replica whose storage is missing.
      await rename(data, `${data}.unmounted`);
      await expect(third.ask('delete')).rejects.toThrow('did not respond in time');
    },
  );

  test('a new peer starts on rocksdb without a storage host, and later moves to another disk [CUT-21]', async () => {
    const braft = await BraftCluster.create(programs, {
      flags: ['--socket={dir}/host.sock&create=rocksdb'],
    });
    cluster = braft;
    for (const name of braft.names) await prepareMachine(braft.directory(name));
    for (const name of ['n1', 'n2']) braft.startNode(name);
    const leader = await braft.leader();
    for (let taken = 0; taken < 2; taken += 1) {
      await braft.load({ seconds: 1, writers: 1 });
      await braft.snapshot(leader);
    }
    braft.startNode('n3');
    expect(await braft.load({ seconds: 1, everyNode: true })).toMatchObject({ lost: 0 });
    const n3 = braft.directory('n3');
    expect(await readdir(`${n3}/storage/kv/log.rocksdb/snapshots`)).toHaveLength(1);
    braft.startHost('n3');
    await braft.until('it is adopted', async () => (await braft.replica('n3', ['show'])) !== '');
    await braft.migrate('n3', `rocksdb://${n3}/other-disk`);
    await braft.handedBack('n3');
    await Promise.all([braft.end('n3 host', 'SIGKILL'), braft.end('n3 node', 'SIGKILL')]);
    braft.startNode('n3');
    expect(await braft.load({ seconds: 1, everyNode: true })).toMatchObject({ lost: 0 });
  });

  test('plain braft meets a fence while the host has the replica, and the process has it again when it starts next [CUT-7]', async () => {
    const braft = await BraftCluster.create(programs);
    cluster = braft;
    braft.startAll();
    const leader = await braft.leader();
    const follower = braft.names.find((name) => name !== leader) ?? '';
    const isWithProcess = async () =>
      (await braft.replica(follower, ['show'])).includes('its process owns it');
    expect(await isWithProcess()).toBe(true);
    await braft.replica(follower, ['mirror', `rocksdb://${braft.directory(follower)}/mirror`]);
    expect(await isWithProcess()).toBe(false);
    expect(await braft.load({ seconds: 1 })).toMatchObject({ lost: 0, failed: 0 });

    await braft.end(`${follower} node`, 'SIGKILL');
    braft.startNode(follower, 'plain');
    expect(await braft.ended(`${follower} node`)).toBe(1);
    await braft.replica(follower, ['drop']);
    braft.startNode(follower);
    await braft.until('the process has its storage', isWithProcess);
    expect(await braft.load({ seconds: 1, everyNode: true })).toMatchObject({ lost: 0 });
  });

  test('a node that cannot copy its snapshot says so to the migration, and hands over once it can', async () => {
    const braft = await BraftCluster.create(programs);
    cluster = braft;
    braft.startAll();
    const leader = await braft.leader();
    await braft.load({ seconds: 1 });
    await braft.snapshot(leader);
    const cache = join(braft.directory(leader), 'storage/kv.snapshots');
    await rename(cache, `${cache}.aside`);
    await writeFile(cache, '');
    const target = `rocksdb://${braft.directory(leader)}/mirror`;
    const mirrored = braft.replica(leader, ['mirror', target]);
    const reason = `cannot make ${cache}/coming`;
    await braft.until('the reason is shown', async () =>
      (await braft.replica(leader, ['show'])).includes(reason),
    );
    expect(await braft.load({ seconds: 1 })).toMatchObject({ lost: 0, failed: 0 });
    await rm(cache);
    await rename(`${cache}.aside`, cache);
    await mirrored;
    expect(await braft.load({ seconds: 1 })).toMatchObject({ lost: 0, failed: 0 });
  });

  test('any three URIs are adopted, also with local-merged, and a part of the state is refused', async () => {
    const layout = (meta: string) => [
      '--log_uri=local://{dir}/fast/{group}-wal',
      `--raft_meta_uri=${meta}`,
      '--snapshot_uri=local://{dir}/slow/{group}',
    ];
    const flags = layout('local-merged://{dir}/votes');
    const braft = await BraftCluster.create(programs, { groups: ['kv', 'other'], flags });
    cluster = braft;
    const termOf = async (name: string) => Number((await braft.status(name)).get('term'));
    const startAlone = async (storage: 'plain' | 'host') => {
      braft.startNode('n1', storage);
      await braft.until('n1 responds', async () => (await termOf('n1')) > 0);
      return termOf('n1');
    };
    const stopAll = () => Promise.all(braft.names.map((n) => braft.end(`${n} node`, 'SIGKILL')));
    for (const name of braft.names) braft.startNode(name, 'plain');
    await braft.leader();
    await braft.load({ seconds: 1, everyNode: true });
    const first = await termOf('n1');
    await stopAll();

    for (const name of braft.names) braft.startHost(name);
    const wrong = [
      [layout('local://{dir}/elsewhere'), 'elsewhere does not have its term and vote'],
      [['--data={dir}/fast', '--groups=kv-wal'], 'would start with an empty log'],
    ] as const;
    for (const [others, reason] of wrong) {
      braft.startNode('n1', 'host', others);
      expect(await braft.ended('n1 node')).toBe(1);
      expect(await braft.logs()).toContain(reason);
    }
    expect(await startAlone('host')).toBe(first);

    // The next election is saved in RocksDB.
    await braft.migrate('n1', `rocksdb://${braft.directory('n1')}/moved`);
    for (const name of ['n2', 'n3']) braft.startNode(name);
    await braft.leader();
    expect(await braft.load({ seconds: 1, everyNode: true })).toMatchObject({ lost: 0 });
    const second = await termOf('n1');
    expect(second).toBeGreaterThan(first);
    await stopAll();
    // Plain braft finds the vote in the LevelDB, even beside a new log.
    braft.startNode('n1', 'plain', [
      ...flags,
      '--log_uri=local://{dir}/new/{group}',
      '--snapshot_uri=',
    ]);
    await braft.until('plain braft has the term', async () => (await termOf('n1')) === second);
  });

  test('leaders of more groups than brpc has workers keep committing without their storage host', async () => {
    const groups = Array.from({ length: 12 }, (_, i) => `g${i}`);
    const braft = await BraftCluster.create(programs, { groups });
    cluster = braft;
    braft.startHost('n1');
    // The others wait so long that n1 leads every group.
    for (const name of ['n2', 'n3'])
      braft.startNode(name, 'plain', ['--election_timeout_ms=600000']);
    braft.startNode('n1', 'host', ['--socket={dir}/host.sock&storage=host']);
    for (const group of groups)
      await braft.until(`${group} takes writes`, () => braft.put('n1', group));
    await braft.end('n1 host', 'SIGKILL');
    for (let round = 0; round < 2; round += 1) {
      const written = await Promise.all(groups.map((group) => braft.put('n1', group)));
      expect(written).not.toContain(false);
    }
  });

  test('the whole tree of a snapshot is restored from the storage host [FAM-9]', async () => {
    const braft = await BraftCluster.create(programs);
    cluster = braft;
    braft.startAll();
    await braft.leader();
    await braft.load({ seconds: 1, everyNode: true });
    await braft.snapshot('n1');
    const storage = join(braft.directory('n1'), 'storage');
    const [latest = ''] = await readdir(join(storage, 'kv/snapshot'));
    const snapshot = join(storage, 'kv/snapshot', latest);
    await mkdir(join(snapshot, 'empty'));
    await writeFile(join(snapshot, 'unlisted'), 'kept');
    await symlink('unlisted', join(snapshot, 'link'));
    const target = `sqlite://${braft.directory('n1')}/moved`;
    await expect(braft.migrate('n1', target)).rejects.toThrow('link');
    await rm(join(snapshot, 'link'));
    await braft.migrate('n1', target);

    await braft.end('n1 node', 'SIGKILL');
    await rm(join(storage, 'kv.snapshots'), { recursive: true });
    braft.startNode('n1');
    await braft.until('n1 responds', async () => (await braft.status('n1')).has('term'));
    const restored = join(storage, 'kv.snapshots', latest);
    expect(await readFile(join(restored, 'unlisted'), 'utf8')).toBe('kept');
    expect(await readdir(join(restored, 'empty'))).toEqual([]);
  });

  test('a node that was away gets the snapshot of a leader whose host has the storage since [I6]', async () => {
    const braft = await BraftCluster.create(programs, { flags: ['--raft_max_segment_size=65536'] });
    cluster = braft;
    braft.startAll();
    const leader = await braft.leader();
    const away = braft.names.find((name) => name !== leader) ?? '';
    await braft.end(`${away} node`, 'SIGKILL');
    // The second one drops the entries before the first.
    for (let taken = 0; taken < 2; taken += 1) {
      await braft.load({ seconds: 1 });
      await braft.snapshot(leader);
    }
    await braft.replica(leader, ['mirror', `rocksdb://${braft.directory(leader)}/mirror`]);
    braft.startNode(away);
    expect(await braft.load({ seconds: 1, everyNode: true })).toMatchObject({ lost: 0 });
  });
});
