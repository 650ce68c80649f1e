import { rename, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { errorRegistry } from '../../../core/error-registry.ts';
import { replicaWorkflowId } from '../../../core/ids.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { MigratingReplica } from '../../soak/migrating-replica.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { armBarrier, type PhaseBarrier } from '../support/phase-barrier.ts';
import { runCli } from '../support/run-cli.ts';

describe.skipIf(missing('temporal'))('a migration whose workflow is cancelled', () => {
  let environment: MigrationEnvironment;

  beforeAll(async () => {
    environment = await MigrationEnvironment.create(await sharedTemporal());
    await environment.start('agent');
  });

  afterAll(() => environment.close());

  test('before the cutover rolls back [OPS-2]', async () => {
    const replica = await MigratingReplica.create(environment, 'cancelled-early');
    const running = await replica.begin({ approval: 'manual' });
    await untilWaiting(replica, 'approval');
    await cancel(replica);
    await replica.end(running, 'rolled-back');
  });

  test('after the cutover waits for a decision, and ends on the target when it is finalized [OPS-2]', async () => {
    const replica = await MigratingReplica.create(environment, 'cancelled-late');
    const running = await replica.begin({ finalize: 'manual' });
    await untilWaiting(replica, 'finalize');
    await cancel(replica);
    await untilWaiting(replica, 'cancelled');
    expect((await replica.store.read())?.migration?.phase).toBe('soak');
    await replica.environment.client.finalize(replica.replica);
    await replica.end(running, 'finalized');
  });
});

describe.skipIf(missing('temporal'))('a rollback that is requested', () => {
  let environment: MigrationEnvironment;

  beforeAll(async () => {
    environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hasBarriers: true,
    });
    await environment.start('agent');
  });

  afterAll(() => environment.close());

  test('during finalize is refused, and finalize ends and records who requested it [CUT-8] [OPS-4]', async () => {
    const replica = await MigratingReplica.create(environment, 'asked-late');
    const { client } = environment;
    const running = await replica.begin({ finalize: 'manual' });
    await untilWaiting(replica, 'finalize');
    const barrier = await armBarrier(replica.store, { phase: 'finalize' });
    await client.finalize(replica.replica);
    await expect.poll(() => statusOf(client, replica.replica)).toMatchObject({ phase: 'finalize' });
    await expect(client.rollback(replica.replica, 'too late')).rejects.toMatchObject({
      code: 'migration.illegal-action',
    });
    await barrier.release();
    await replica.end(running, 'finalized');
    const journal = await readJournal(replica.store.files, replica.store.directory.journal);
    expect(journal.filter(({ decision }) => decision !== undefined)).toEqual([
      expect.objectContaining({ event: 'begin', step: 'finalize', decision: { by: 'test' } }),
    ]);
  });

  test('during a step that then fails is carried out without another request [OPS-2]', async () => {
    const failing = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hooks: (root) => {
        const fail = `until [ -e ${root}/fail ]; do sleep 0.1; done; exit 1`;
        const script = `case "$QUORUMSHIFT_LOG_URI" in */b) ${fail};; esac`;
        return { repoint: { exec: ['/bin/sh', '-c', script] } };
      },
    });
    onTestFinished(() => failing.close());
    const { client, replica } = failing;
    const status = () => statusOf(client, replica);
    const source = await failing.unpack('node-killed', 'a');
    await failing.start('agent');
    await client.start(failing.input({ source, target: failing.uri('sqlite', 'b') }));
    await expect.poll(status).toMatchObject({ phase: 'repoint' });
    await client.rollback(replica, 'it hangs');
    await writeFile(failing.path('fail'), '');
    const settled = await eventually('it ends, or needs an operator', async () => {
      const seen = await status();
      return (seen.outcome !== null || seen.waiting?.kind === 'failed') && seen;
    });
    expect(settled).toMatchObject({ outcome: 'rolled-back' });
  });

  test('after a finalize that found no target is accepted [CUT-6] [CUT-8]', async () => {
    const replica = await MigratingReplica.create(environment, 'target-away');
    const { client } = environment;
    const running = await replica.begin({ finalize: 'manual' });
    await untilWaiting(replica, 'finalize');
    const path = new URL(running.input.target.log).pathname;
    await rename(path, `${path}-away`);
    await client.finalize(replica.replica);
    await untilWaiting(replica, 'failed');
    const status = await statusOf(client, replica.replica);
    expect(status.phase).toBe('soak');
    expect(status.actions).toContain('rollback');
    await rename(`${path}-away`, path);
    await client.rollback(replica.replica, 'the disk was loose');
    await replica.end(running, 'rolled-back');
  });
});

describe.skipIf(missing('temporal'))('a rollback that is cancelled', () => {
  let environment: MigrationEnvironment;

  beforeAll(async () => {
    environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hasBarriers: true,
    });
    await environment.start('agent');
  });

  afterAll(() => environment.close());

  test('during its copy back returns to the soak on the target, and ends there [CUT-5] [CUT-6]', async () => {
    const { client } = environment;
    const replica = await MigratingReplica.create(environment, 'given-up');
    const running = await replica.begin({ finalize: 'manual' });
    await replica.untilSoaking();
    const early = await runCli(environment, ['rollback', '--cancel', replica.name]);
    expect(early).toMatchObject({ code: errorRegistry['migration.illegal-action'].exitCode });
    const written = await replica.writeOnTarget(running);
    const barrier = await holdCopyBack(replica, () => replica.rollBack());
    const given = await eventually('the reversal is seen', async () => {
      const answer = await runCli(environment, ['rollback', '--cancel', replica.name]);
      return answer.code === 0 && answer;
    });
    expect(given).toMatchObject({ stdout: 'accepted\n', stderr: '' });
    await barrier.release();
    await replica.untilSoaking();
    expect(await environment.digest(running.target)).toMatchObject({ root: written.digest });
    const status = await statusOf(client, replica.replica);
    expect(status.actions).toEqual(expect.arrayContaining(['rollback', 'complete']));
    await client.finalize(replica.replica);
    await replica.end(written, 'finalized');
  });

  test('begins a new soak, which the results of the previous soak do not end [CUT-6]', async () => {
    const { client } = environment;
    const replica = await MigratingReplica.create(environment, 'completed-before');
    const running = await replica.begin({ finalize: 'manual' });
    await replica.untilSoaking();
    const written = await replica.writeOnTarget(running);
    await client.pause(replica.replica);
    await client.finalize(replica.replica);
    await replica.rollBack();
    const resume = () => client.resume(replica.replica);
    const barrier = await holdCopyBack(replica, resume);
    await eventually('the reversal is seen', () =>
      client.cancelRollback(replica.replica, 'a test').then(
        () => true,
        () => false,
      ),
    );
    await barrier.release();
    await untilWaiting(replica, 'finalize');
    expect((await replica.store.read())?.migration?.phase).toBe('soak');
    await client.finalize(replica.replica);
    await replica.end(written, 'finalized');
  });
});

/** Lets a rollback begin, and holds it before it copies the state back. */
async function holdCopyBack(
  { store }: MigratingReplica,
  begin: () => Promise<unknown>,
): Promise<PhaseBarrier> {
  const barrier = await armBarrier(store, { phase: 'copy', direction: 'back' });
  await begin();
  await barrier.reached();
  return barrier;
}

async function untilWaiting(replica: MigratingReplica, kind: string): Promise<void> {
  await eventually(`the wait: ${kind}`, async () => {
    const { status } = await replica.environment.client.status(replica.replica);
    return status?.waiting?.kind === kind;
  });
}

async function cancel({ environment, replica }: MigratingReplica): Promise<void> {
  await environment.temporal.workflow.getHandle(replicaWorkflowId(replica)).cancel();
}
