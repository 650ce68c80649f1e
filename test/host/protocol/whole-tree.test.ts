/** A snapshot's whole tree passes through the storage host, its handover and dual write. */
import { appendFileSync } from 'node:fs';
import { link, readFile, rm, symlink, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import type { Phase } from '../../../core/phases.ts';
import type {
  ReadSnapshotResponse,
  SnapshotFile,
  WriteResponse,
} from '../../../host/proto/gen/storage_host.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { wholeTreeOf } from '../../../storage/testing/conformance-trees.ts';
import { forgetDigestVersion } from '../../activities/steps/earlier-copy.ts';
import {
  MachineDriver,
  machineContext,
  migrationInput,
} from '../../activities/steps/machine-driver.ts';
import { holdOpen } from '../support/hold-open.ts';
import { makeHostPlace } from '../support/host-process.ts';
import { beginSnapshot, called, codeOf, openReplica, replica } from '../support/host-session.ts';
import { Operator, started } from '../support/hosts-of-a-test.ts';
import { families, OwnStorageProcess } from '../support/own-storage-process.ts';
import { ServedNode, type Disk } from '../support/served-node.ts';

type Sent = Omit<SnapshotFile, 'bytes'>;

const userMetadata = Buffer.alloc(0);
const tree: readonly Sent[] = [
  { path: './checkpoint/', userMetadata },
  { path: 'checkpoint/own/listed', userMetadata },
  { path: 'remote/file', userMetadata, absent: true },
  { path: 'checkpoint/inner/part', unlisted: true },
  { path: 'hollow/', unlisted: true },
  { path: 'tables/', unlisted: true },
  { path: 'tables/1.sst', unlisted: true },
];

const contentOf = ({ path, absent }: Sent) => (absent || path.endsWith('/') ? '' : `of ${path}`);

async function write(node: ServedNode, files: readonly Sent[]): Promise<void> {
  const { epoch } = await openReplica(node.client, 'n1');
  node.restartNode();
  const place = { lastIncludedIndex: 3n, lastIncludedTerm: 1n };
  const metadata = { ...place, peers: [], oldPeers: [], auxiliary: new Map<string, Buffer>() };
  await called<WriteResponse>((answer) => {
    const call = node.client.writeSnapshot(answer).on('error', () => {});
    const begin = { replica: replica('n1'), epoch, metadata, wholeTree: true };
    call.write({ part: { $case: 'begin', value: begin } });
    for (const file of files) {
      call.write({ part: { $case: 'file', value: { ...file, bytes: 0n } } });
      call.write({ part: { $case: 'bytes', value: Buffer.from(contentOf(file)) } });
    }
    call.end({ part: { $case: 'end', value: { sequence: 1n, mutation: undefined } } });
  });
}

/** `<kind> <path> <content>` of each file. */
async function read({ client }: ServedNode, wholeTree = true): Promise<string[]> {
  const found: string[] = [];
  const call = client.readSnapshot({ replica: replica('n1'), wholeTree });
  for await (const { part } of call as AsyncIterable<ReadSnapshotResponse>) {
    if (part?.$case === 'bytes') found.push(`${found.pop()} ${part.value.toString()}`);
    if (part?.$case !== 'file') continue;
    const { path, unlisted, absent } = part.value;
    found.push(`${unlisted ? 'unlisted' : absent ? 'absent' : 'listed'} ${path}`);
  }
  return found;
}

async function inSnapshot(disk: Disk, name: string): Promise<string> {
  const data = (await disk.files()).find((path) => path.endsWith('/data'));
  return join(disk.mount, dirname(data ?? ''), name);
}

function migrationOf(node: ServedNode, scenario: { rollbackAt?: Phase } = {}) {
  const { directory: root, adminSocket: hostAdminSocket } = node.place;
  const machine = machineContext(nodeFileLayer, { root, families });
  const { host, stateDir, roots } = machine.config;
  const context = {
    ...machine,
    config: agentConfigSchema.parse({ host, stateDir, roots, hostAdminSocket }),
  };
  const [source, target] = [families.expand(node.source.uri), families.expand(node.target.uri)];
  const input = {
    ...migrationInput('m1', { source, target, deleteSource: true }),
    replica: replica('n1'),
  };
  const driver = new MachineDriver(context, { name: 'live', input, ...scenario });
  const runTo = async (until: Phase) => {
    while (driver.memory.view?.phase !== until) await driver.perform(await driver.next());
  };
  return { context, driver, runTo };
}

describe('a whole tree', () => {
  test('is the same on both sides of dual write, and comes back from either [FAM-9] [DUAL-7]', async () => {
    const node = await ServedNode.start(['local', 'sqlite']);
    await node.operator.mirror(node.target.uri);
    await write(node, tree);
    const expected = [
      'listed ./checkpoint/',
      'listed checkpoint/own/listed of checkpoint/own/listed',
      'absent remote/file',
      'unlisted checkpoint/inner/',
      'unlisted checkpoint/inner/part of checkpoint/inner/part',
      'unlisted checkpoint/own/',
      'unlisted hollow/',
      'unlisted tables/1.sst of tables/1.sst',
    ];
    expect(await read(node)).toEqual(expected);
    await node.operator.prove();
    await node.operator.cutOver();
    expect(await read(node)).toEqual(expected);
  });

  test('is neither read nor replaced by an older client [FAM-9]', async () => {
    const node = await ServedNode.start(['sqlite', 'local']);
    await write(node, tree);
    expect(await read(node, false).catch(codeOf)).toBe('snapshot.client-too-old');
    const { epoch } = await openReplica(node.client, 'n1');
    expect(await beginSnapshot(node.client, 'n1', epoch).end).toBe('snapshot.client-too-old');
  });

  test('is refused if it is out of order or leaves its directory', async () => {
    const node = await ServedNode.start(['sqlite', 'local']);
    expect(await write(node, tree.toReversed()).catch(codeOf)).toBe('session.invalid-request');
    const outside = [{ path: '../x/', unlisted: true }];
    expect(await write(node, outside).catch(codeOf)).toBe('snapshot.invalid-path');
  });

  test('stays with a process that is too old, or has a file that nobody can store [FAM-10]', async () => {
    const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
    const raft = OwnStorageProcess.in(place, (await started(place)).client);
    const mirror = () => new Operator(place).mirror(`sqlite://${place.directory}/data/mirror`);
    await raft.start();
    await raft.append(5n);
    await raft.saveSnapshot(wholeTreeOf(3n, 'own'));
    await expect(mirror()).rejects.toMatchObject({ code: 'snapshot.client-too-old' });
    await raft.end();
    await raft.start({ wholeTree: true });
    const odd = `${place.directory}/data/n1/snapshot/snapshot_${'3'.padStart(20, '0')}/link`;
    await symlink('a', odd);
    await expect(mirror()).rejects.toMatchObject({ code: 'snapshot.unsupported-file' });
    await rm(odd);
    const mirrored = mirror();
    await raft.nextAsked();
    await raft.close();
    await raft.take();
    await mirrored;
    await raft.end();
  });

  test('that an earlier release mirrored in part is validated by its rule, and the source is kept [CUT-8]', async () => {
    const node = await ServedNode.start(['local', 'sqlite']);
    const { context, driver, runTo } = migrationOf(node);
    await runTo('validate');
    await writeFile(await inSnapshot(node.source, 'unlisted'), 'only copy');
    await forgetDigestVersion(context, replica('n1'));
    await driver.drive();
    await node.expectAllOn(node.target);
    expect(await node.source.files()).toContainEqual(expect.stringMatching(/retired.*unlisted$/));
  });

  test('whose primary has lost a file while its host was down is not served, and continues from its mirror [CUT-11]', async () => {
    const node = await ServedNode.start(['local', 'sqlite']);
    await node.operator.mirror(node.target.uri);
    await node.restartHost(() => node.source.loseFile('snapshot'));
    await expect(read(node)).rejects.toThrow('of its snapshot is missing');
    await expect(node.operator.drop()).rejects.toThrow('of its snapshot is missing');
    await node.promote();
    expect(await read(node)).toEqual([expect.stringMatching(/^listed data /)]);
  });

  test.each(['tables/1.sst', 'checkpoint/inner/part'])(
    'whose primary has lost %s keeps its mirror until the next snapshot [CUT-11]',
    async (name) => {
      const node = await ServedNode.start(['local', 'sqlite']);
      await write(node, tree);
      await node.operator.mirror(node.target.uri);
      const path = (await node.source.files()).find((file) => file.endsWith(name)) ?? name;
      await node.restartHost(() => rm(join(node.source.mount, path)));
      await expect(node.operator.drop()).rejects.toMatchObject({ code: 'mirror.only-copy' });
      await write(node, tree);
      await node.operator.drop();
    },
  );
});

describe('a snapshot file that is a hard link to live data', () => {
  /** The service appends to it from now on. */
  async function keepWriting(node: ServedNode): Promise<void> {
    const live = `${node.place.directory}/live`;
    await link(await inSnapshot(node.source, 'data'), live);
    // File times advance in ticks.
    await utimes(await inSnapshot(node.source, '__raft_snapshot_meta'), 1, 1);
    const timer = setInterval(() => appendFileSync(live, 'more'), 1);
    onTestFinished(() => clearInterval(timer));
  }

  test('is frozen, and the replica migrates [FAM-9]', async () => {
    const node = await ServedNode.start(['local', 'sqlite']);
    await keepWriting(node);
    await migrationOf(node).driver.drive();
    await node.expectAllOn(node.target);
  });

  test('is frozen while its service is idle, if that has it open [FAM-9]', async () => {
    const node = await ServedNode.start(['local', 'sqlite']);
    const [data, live] = [await inSnapshot(node.source, 'data'), `${node.place.directory}/live`];
    await link(data, live);
    await holdOpen(live, 'r+');
    await node.operator.mirror(node.target.uri);
    await writeFile(live, 'later');
    expect(await readFile(data)).toHaveLength(1024);
  });

  test.each([
    ['the validation', {}, 'target'],
    ['a rollback', { rollbackAt: 'validate' }, 'source'],
  ] as const)(
    'does not fail %s if it begins to change in dual write [CUT-11]',
    async (_, scenario, side) => {
      const node = await ServedNode.start(['local', 'sqlite']);
      const { driver, runTo } = migrationOf(node, scenario);
      await runTo('validate');
      await keepWriting(node);
      await driver.drive();
      await node.expectAllOn(node[side]);
    },
  );
});
