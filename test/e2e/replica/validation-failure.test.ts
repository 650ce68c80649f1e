import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { MigrationReport } from '../../../client/migrations.ts';
import {
  equivalenceReportSchema,
  type EquivalenceReport,
} from '../../../schemas/equivalence-report.ts';
import { urisNow } from '../../../storage/binding/fences/parking.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import type { Instance, InstanceUris } from '../../../storage/contracts.ts';
import { batchOf, entryAt, type LogEntry } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import { ApiProcess } from '../../api/api-process.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';
import { armBarrier, type PhaseBarrier } from '../support/phase-barrier.ts';
import { treeBytes } from '../support/tree-bytes.ts';

describe.skipIf(missing('temporal'))('a target that is altered before its validation', () => {
  let server: TemporalServer;
  let environment: MigrationEnvironment;
  let source: string;

  beforeAll(async () => {
    server = await startTestServer();
    environment = await MigrationEnvironment.create({ ...server, hasBarriers: true });
    source = await environment.unpack('node-killed', 'a');
    await Promise.all([environment.start('control'), environment.start('agent')]);
  });

  afterAll(async () => {
    await environment.close();
    await server.kill();
  });

  test('with another entry: the migration rolls back by itself, says where they differ, and the source is as before [EQ-4] [OPS-2] [I9] [I12]', async () => {
    const before = await treeBytes(join(environment.data, 'a'));
    const reason = await migrateAltered(
      { id: 'm1', target: environment.uri('local', 'b') },
      (target) => replaceEntry(target, 300n),
    );

    const report = await differenceReport('m1');
    expect(report.differences).toEqual([
      expect.objectContaining({ part: 'log', kind: 'content', index: '300' }),
    ]);
    const difference = report.differences[0];
    expect(difference?.a).not.toBe(difference?.b);
    expect(reason).toContain(report.summary);
    await expectServed(report);
    expect(await stepsOf('m1')).toEqual([
      ...['stop', 'fence', 'stop-again', 'look', 'copy', 'publish', 'validate'],
      ...['discard', 'repoint-back', 'unfence', 'start-back', 'probe-back'],
    ]);
    expect(await treeBytes(join(environment.data, 'a'))).toEqual(before);
    // Nothing of the target is left but the fence at each of its places.
    const left = await readdir(join(environment.data, 'b'));
    expect(left.toSorted()).toEqual(['log', 'raft_meta', 'snapshot']);
    expect((await stat(join(environment.data, 'b', 'log'))).isFile()).toBe(true);
  });

  test('with another vote, in rocksdb: likewise [EQ-4] [OPS-2] [I12]', async () => {
    const before = await treeBytes(join(environment.data, 'a'));
    await migrateAltered({ id: 'm2', target: environment.uri('rocksdb', 'c') }, (target) =>
      target.apply({ meta: { term: target.state().meta.term + 1n, votedFor: null } }),
    );

    expect((await differenceReport('m2')).differences).toEqual([
      expect.objectContaining({ part: 'metadata' }),
    ]);
    expect(await treeBytes(join(environment.data, 'a'))).toEqual(before);
  });

  test('in a reversal, twice: an operator is asked before a third copy is made, and resumed it ends [CUT-6] [OPS-2]', async () => {
    const { client, replica, store } = environment;
    const [id, target] = ['m3', environment.uri('sqlite', 'd')];
    const policy = { approval: 'none', finalize: 'manual' } as const;
    await client.start(environment.input({ id, source, target, policy }));
    await waiting('finalize');
    const raise = (instance: Instance) =>
      instance.apply({ meta: { term: instance.state().meta.term + 1n, votedFor: null } });
    await change(defaultFamilies().expand(target), raise);
    const validation = { phase: 'validate', direction: 'back' } as const;
    const first = await armBarrier(store, validation);
    await client.rollback(replica, 'test');
    await first.reached();
    const secondCopy = await armBarrier(store, { phase: 'copy', direction: 'back' });
    await alterAt(first, raise);
    await secondCopy.reached();
    const second = await armBarrier(store, validation);
    await secondCopy.release();
    await alterAt(second, raise);

    const { status } = await waiting('failed');
    expect(status?.waiting?.reason).toContain('2 copies differed');
    expect((await store.read())?.migration).toMatchObject({ phase: 'copy', direction: 'back' });
    await client.resume(replica);
    expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
  });

  function waiting(kind: string): Promise<MigrationReport> {
    return eventually(`it waits: ${kind}`, async () => {
      const report = await environment.client.status(environment.replica);
      return report.status?.waiting?.kind === kind ? report : null;
    });
  }

  /** Runs a migration whose published target `alter` changes; answers why it was rolled back. */
  async function migrateAltered(
    given: { readonly id: string; readonly target: string },
    alter: (target: Instance) => Promise<void>,
  ): Promise<string | null> {
    const barrier = await armBarrier(environment.store, { phase: 'validate' });
    await environment.client.start(environment.input({ ...given, source }));
    await alterAt(barrier, alter);
    const { outcome, reason } = await environment.outcome();
    expect(outcome).toBe('rolled-back');
    expect(await environment.store.read()).toMatchObject({
      migration: null,
      primary: { parkedTag: null, uris: { log: `${source}/log` } },
      lastEnded: { id: given.id, result: 'rolled-back' },
    });
    return reason;
  }

  async function differenceReport(id: string) {
    const { proofs } = environment.store.directory;
    const names = (await readdir(proofs)).filter((name) => name.startsWith(`${id}-`));
    expect(names).toEqual([expect.stringMatching(/-difference\.json$/)]);
    const text = await readFile(join(proofs, names[0] ?? ''), 'utf8');
    return equivalenceReportSchema.parse(JSON.parse(text));
  }

  /** Checks that the API serves the same report. */
  async function expectServed(report: EquivalenceReport): Promise<void> {
    const { cluster, member } = environment.replica;
    const path = `/v1/migrations/${cluster}/${member}/proofs`;
    const api = await ApiProcess.start(server);
    try {
      // A machine that is busy may answer too late.
      const item = await eventually('the machine answers', async () => {
        const { body } = await api.get(path);
        return (body['items'] as { readonly file: string }[] | undefined)?.[0];
      });
      expect(item).toMatchObject({ kind: 'report', digest: null });
      expect((await api.get(`${path}/${item.file}`)).body).toEqual(report);
    } finally {
      await api.close();
    }
  }

  async function stepsOf(id: string): Promise<unknown[]> {
    const lines = await readJournal(nodeFileLayer, environment.store.directory.journal);
    const end = lines.findIndex((line) => line['endedMigration'] === id);
    return lines
      .slice(0, end + 1)
      .filter((line) => line['outcome'] !== undefined)
      .map((line) => line['step']);
  }
});

/** Alters the published target while its migration stands at the barrier, and then releases it. */
async function alterAt(
  barrier: PhaseBarrier,
  alter: (target: Instance) => Promise<void>,
): Promise<void> {
  const { target } = await barrier.reached();
  await change(urisNow(defaultFamilies(), target), alter);
  await barrier.release();
}

async function change(
  uris: InstanceUris,
  alter: (target: Instance) => Promise<void>,
): Promise<void> {
  const target = await defaultFamilies().open(uris, 'read-write', { files: nodeFileLayer });
  try {
    await alter(target);
  } finally {
    await target.close();
  }
}

/** Puts another payload into an entry, with everything after it as it was. */
async function replaceEntry(target: Instance, index: bigint): Promise<void> {
  const { lastIndex } = target.state();
  const tail: LogEntry[] = [];
  for await (const batch of target.read(index, lastIndex)) {
    for (let i = 0; i < batch.count; i += 1) {
      const entry = entryAt(batch, i);
      tail.push({ ...entry, payload: Buffer.from(entry.payload) });
    }
  }
  const [first] = tail;
  if (first === undefined) throw new RangeError(`no entry ${index}`);
  tail[0] = { ...first, payload: Buffer.from('another payload') };
  await target.apply({ truncate: { lastKept: index - 1n } });
  await target.apply({ entries: { after: index - 1n, batches: [batchOf(tail)] } });
}
