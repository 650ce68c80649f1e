/** The plug-in of integrations/braft in a cluster of real braft. */
import { readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';

import { afterEach, beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { repeatedly } from '../cpp/repeatedly.ts';
import { BraftCluster } from './braft-cluster.ts';
import { braftPrograms, type BraftPrograms } from './braft-programs.ts';

describe.skipIf(missing('braft'))('a braft cluster on the storage host', () => {
  let programs: BraftPrograms;
  let cluster: BraftCluster | null = null;

  beforeAll(async () => {
    programs = await braftPrograms();
  }, 1_800_000);

  afterEach(async () => {
    await cluster?.remove();
    cluster = null;
  });

  test('directories of plain braft are adopted, and the leader and a follower migrate under load: no write is lost or fails, and nobody is elected [CUT-1]', async () => {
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
  }, 120_000);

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
  }, 120_000);

  test('a node that cannot copy its snapshot says so to the migration, and hands over once it can', async () => {
    const braft = await BraftCluster.create(programs);
    cluster = braft;
    braft.startAll();
    const leader = await braft.leader();
    await braft.load({ seconds: 1 });
    await braft.snapshot(leader);
    const snapshots = join(braft.directory(leader), 'storage/kv/snapshot');
    const [latest = ''] = await readdir(snapshots);
    // Nobody can open a link to itself.
    const unreadable = join(snapshots, latest, 'unreadable');
    await symlink('unreadable', unreadable);
    const target = `rocksdb://${braft.directory(leader)}/mirror`;
    const mirrored = braft.replica(leader, ['mirror', target]);
    const reason = `${latest}/unreadable: Too many levels`;
    await braft.until('the reason is shown', async () =>
      (await braft.replica(leader, ['show'])).includes(reason),
    );
    expect(await braft.load({ seconds: 1 })).toMatchObject({ lost: 0, failed: 0 });
    await rm(unreadable);
    await mirrored;
    expect(await braft.load({ seconds: 1 })).toMatchObject({ lost: 0, failed: 0 });
  }, 120_000);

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
  }, 120_000);
});
