import { cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { StorageHostClient } from '../../../host/proto/gen/storage_host.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { machineContext, migrationInput } from '../../activities/steps/machine-driver.ts';
import { holdOpen } from '../support/hold-open.ts';
import { makeHostPlace, type HostPlace } from '../support/host-process.ts';
import { appendMessage, openReplica, replica, WriteStream } from '../support/host-session.ts';
import { Operator, started } from '../support/hosts-of-a-test.ts';

const families = defaultFamilies();

/** What braft's own snapshot storage leaves when it saves a snapshot to `directory`. */
async function saveSnapshot(directory: string, index: bigint): Promise<void> {
  const made = join(directory, '..', `made-${index}`);
  const instance = await families.open(families.expand(`local://${made}`), 'create', { files });
  await instance.apply({
    meta: { term: 1n },
    entries: { after: 0n, batches: [batchOf(entriesOf(1n, index))] },
  });
  const meta = { lastIncludedTerm: 1n, peers: [], oldPeers: [], auxiliary: new Map() };
  const writer = await instance.snapshots.begin({ ...meta, lastIncludedIndex: index });
  await writer.file({ path: 'data', userMeta: null }, [Buffer.from('state')]);
  await instance.apply({ snapshot: await writer.prepare() });
  await instance.close();
  await mkdir(directory, { recursive: true });
  await cp(join(made, 'snapshot'), directory, { recursive: true });
}

async function write(client: StorageHostClient): Promise<WriteStream> {
  const { epoch } = await openReplica(client, 'n1');
  const stream = new WriteStream(client, 'n1', epoch);
  await stream.until(stream.send(appendMessage(0n, entriesOf(1n, 9n))));
  return stream;
}

async function planned({ directory, adminSocket }: HostPlace) {
  const context = machineContext(files, { root: directory, families });
  const config = {
    ...context.config,
    roots: [directory],
    hostAdminSocket: adminSocket,
    reserveBytes: 0,
  };
  const input = migrationInput('m1', {
    source: families.expand(`local://${directory}/n1`),
    target: families.expand(`sqlite://${directory}/target`),
  });
  const { agentId } = context;
  const request = { contractVersion, agentId, replica: replica('n1') };
  const answer = await preflight(
    { ...context, config },
    { ...request, input: { ...input, replica: replica('n1'), mode: 'live' } },
  );
  return answer.findings.find(({ check }) => check === 'snapshots in the host');
}

describe('a process that keeps its snapshots beside its log in the host', () => {
  test('is told so by preflight and proof, also once its log begins after them [EQ-6]', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    const { client } = await started(place);
    const stream = await write(client);
    expect(await planned(place)).toMatchObject({ ok: true, measured: 'none' });
    const snapshots = join(place.directory, 'n1', 'snapshot');
    await saveSnapshot(snapshots, 6n);
    expect(await planned(place)).toMatchObject({
      ok: false,
      measured: expect.stringContaining(`another process has written ${snapshots}/snapshot_`),
    });
    const operator = new Operator(place);
    await operator.mirror(`sqlite://${place.directory}/mirror`);
    await expect(operator.prove()).rejects.toMatchObject({ code: 'snapshot.kept-elsewhere' });

    await rm(snapshots, { recursive: true });
    const truncate = { $case: 'firstKept', value: 7n } as const;
    await stream.until(stream.send({ truncate, entries: undefined, metadata: undefined }));
    await expect(operator.prove()).rejects.toThrow('entries 1..6 are missing: the log begins at 7');
    await operator.drop();
    expect(await planned(place)).toMatchObject({ ok: false });
  });

  test('keeps the place that it still uses: finalize does not move it', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    const { client } = await started(place);
    await write(client);
    const operator = new Operator(place);
    await operator.mirror(`sqlite://${place.directory}/mirror`);
    await operator.prove();
    await operator.cutOver();
    const snapshots = join(place.directory, 'n1', 'snapshot');
    await saveSnapshot(snapshots, 6n);
    await expect(operator.finalize()).rejects.toThrow(`another process has written ${snapshots}`);
    await rm(snapshots, { recursive: true });
    const holder = await holdOpen(join(place.directory, 'n1', 'log', 'log_meta'), 'r');
    await expect(operator.finalize()).rejects.toThrow(`held by pid ${holder.pid} (`);
    await holder.end();
    expect(await operator.finalize()).toHaveLength(2);
  });
});
