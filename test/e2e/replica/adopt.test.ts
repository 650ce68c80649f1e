import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { errorRegistry } from '../../../core/error-registry.ts';
import { replicaWorkflowId } from '../../../core/ids.ts';
import { phases, type Phase } from '../../../core/phases.ts';
import { readControl } from '../../../storage/binding/record/control-file.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import type { KillableFleet } from '../../soak/fleet/killable-fleet.ts';
import { MigratingReplica } from '../../soak/migrating-replica.ts';
import {
  endSubject,
  holdSubject,
  partOf,
  startSubjects,
  type HeldSubject,
  type PhaseSubject,
} from '../../soak/phase-subjects.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { runCli } from '../support/run-cli.ts';

/** Command lines at once: each takes most of a core for a second. */
const commandsAtOnce = 3;

describe.skipIf(missing('temporal'))('a migration whose workflow is gone', () => {
  let fleet: KillableFleet;
  let subjects: readonly PhaseSubject[];

  beforeAll(async () => {
    ({ fleet, subjects } = await startSubjects(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '', [
      'forward',
      'rollback',
    ]));
  });

  afterAll(() => fleet?.close());

  test(
    'with the database lost in each phase of its part: status --local tells where it stands, and resume --from-record adopts it [OPS-6]',
    { timeout: timeLimits.journey },
    async () => {
      const shown: readonly Phase[] = ['copy', 'admit', 'rollback-digest'];
      const held = await Promise.all(partOf(subjects, 1).map(holdSubject));
      await fleet.kill('server');
      // It has left attempts that the emptied server knows nothing of.
      await fleet.kill(fleet.machine(0));
      await inTurns(
        held.filter(({ subject }) => shown.includes(subject.phase)),
        showLocalStatus,
      );
      await fleet.restart('server', { emptied: true });
      await fleet.restart(fleet.machine(0));
      await inTurns(held, adopt);
      await Promise.all(held.map(endSubject));
    },
  );

  test('status --local of a replica without a record says so, and what to check', async () => {
    const answer = await runCli(fleet.machine(0), ['status', '--local', 'nobody/here']);
    expect(answer.code).toBe(errorRegistry['record.missing'].exitCode);
    expect(answer.stderr).toContain('record.missing');
    expect(answer.stderr).toContain(errorRegistry['record.missing'].remedy);
  });

  test('a replica that no migration owns cannot be resumed from its record', async () => {
    const replica = await MigratingReplica.create(fleet.machine(0), 'idle');
    await replica.end(await replica.begin(), 'finalized');
    const answer = await runCli(fleet.machine(0), ['resume', replica.name, '--from-record']);
    expect(answer.code).toBe(errorRegistry['migration.illegal-action'].exitCode);
    expect(answer.stderr).toContain('migration.illegal-action');
    const status = await runCli(fleet.machine(0), ['status', '--local', replica.name]);
    expect(status.code).toBe(0);
    expect(status.stdout).toContain('no migration owns it');
  });
});

describe.skipIf(missing('temporal'))(
  'a migration that an operator had paused and throttled',
  () => {
    let environment: MigrationEnvironment;

    beforeAll(async () => {
      environment = await MigrationEnvironment.create(await sharedTemporal());
      await environment.start('agent');
    });

    afterAll(() => environment.close());

    test('is adopted as it was left, and goes on only when it is resumed [OPS-3] [OPS-6]', async () => {
      const { replica, running } = await terminatedWhilePaused('left-paused');
      const adopted = await runCli(environment, ['resume', replica.name, '--from-record']);
      expect(adopted).toMatchObject({ code: 0, stderr: '' });
      expect(adopted.stdout).toContain(`it is paused: "quorumshift status ${replica.name}"`);
      const status = await eventually('the adopted run waits', async () => {
        const now = (await environment.client.status(replica.replica)).status;
        return now?.waiting?.kind === 'paused' && now;
      });
      expect(status).toMatchObject({ paused: true, bytesPerSecond: 123_456_789, phase: 'swap' });
      expect(await readControl(nodeFileLayer, replica.store.directory)).toMatchObject({
        paused: true,
        bytesPerSecond: 123_456_789,
      });
      await environment.client.approve(replica.replica, status.view?.proof ?? noProof);
      await environment.client.resume(replica.replica);
      await replica.end(running, 'finalized');
    });

    test('is adopted straight into the decision to go back: rollback --from-record [OPS-6] [CUT-5]', async () => {
      const { replica, running } = await terminatedWhilePaused('left-to-go-back');
      const adopted = await runCli(environment, ['rollback', replica.name, '--from-record']);
      expect(adopted).toMatchObject({ code: 0, stderr: '' });
      expect(adopted.stdout).toContain('in phase swap: it is rolling back');
      await eventually(
        'the decision',
        async () => (await replica.store.read())?.migration?.rollback?.reason === 'operator',
      );
      const again = await runCli(environment, ['rollback', replica.name, '--from-record']);
      expect(again).toMatchObject({ code: 0, stderr: '' });
      expect(again.stdout).toContain('it was already rolling back');
      await environment.client.resume(replica.replica);
      await replica.end(running, 'rolled-back');
      const { results } = await statusOf(environment.client, replica.replica);
      expect(results.map(({ did }) => did)).not.toContain('repoint');
    });

    test('answers a rollback with what keeps it from going back [OPS-3]', async () => {
      const replica = await MigratingReplica.create(environment, 'asked-while-paused');
      const running = await replica.begin({ approval: 'manual' });
      await eventually('the wait', () => waitsFor(replica, 'approval'));
      await environment.client.pause(replica.replica);
      const answer = await runCli(environment, ['rollback', replica.name]);
      expect(answer).toMatchObject({ code: 0, stderr: '' });
      expect(answer.stdout).toContain(`"quorumshift status ${replica.name}" says why`);
      await environment.client.resume(replica.replica);
      await replica.end(running, 'rolled-back');
    });

    async function terminatedWhilePaused(member: string) {
      const { client, temporal } = environment;
      const replica = await MigratingReplica.create(environment, member);
      const running = await replica.begin({ approval: 'manual' });
      await eventually('the wait', () => waitsFor(replica, 'approval'));
      await client.throttle(replica.replica, 123_456_789);
      await client.pause(replica.replica);
      await eventually('the wishes on the machine', async () => {
        const { paused, bytesPerSecond } = await readControl(
          nodeFileLayer,
          replica.store.directory,
        );
        return paused && bytesPerSecond === 123_456_789;
      });
      await temporal.workflow.getHandle(replicaWorkflowId(replica.replica)).terminate();
      return { replica, running };
    }
  },
);

const noProof = { digest: '', generation: 0 };

async function waitsFor(replica: MigratingReplica, kind: string): Promise<boolean> {
  const { status } = await replica.environment.client.status(replica.replica);
  return status?.waiting?.kind === kind;
}

/**
 * Runs `resume --from-record`, and expects it to report the phase that the record is held in. Then
 * it releases the barrier.
 */
async function adopt({ subject, running, barrier }: HeldSubject): Promise<void> {
  const { environment, name } = subject.replica;
  const answer = await runCli(environment, ['resume', name, '--from-record']);
  expect(answer).toMatchObject({ code: 0, stderr: '' });
  const { migrationId } = running.input;
  expect(answer.stdout).toBe(`adopted migration ${migrationId} in phase ${subject.phase}\n`);
  await barrier.release();
}

async function showLocalStatus({ subject }: HeldSubject): Promise<void> {
  const { environment, name } = subject.replica;
  const answer = await runCli(environment, ['status', '--local', name]);
  expect(answer).toMatchObject({ code: 0, stderr: '' });
  expect(answer.stdout).toContain(`phase    ${subject.phase}: ${phases[subject.phase].says}`);
  expect(answer.stdout).toContain(`resume ${name} --from-record`);
  const json = await runCli(environment, ['status', '--local', name, '-o', 'json']);
  expect(JSON.parse(json.stdout)).toMatchObject({ migration: { phase: subject.phase } });
}

async function inTurns<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const left = [...items];
  const takeTurns = async () => {
    for (let item = left.shift(); item !== undefined; item = left.shift()) await work(item);
  };
  await Promise.all(Array.from({ length: commandsAtOnce }, takeTurns));
}
