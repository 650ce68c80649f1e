/** Confirmed requests and a run's counters survive the loss of its workflow. */
import { describe, expect, test } from 'vitest';

import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import { answering } from './agent-answers.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const members = ['c1/n1', 'c1/n2', 'c1/n3'];
const member = 'replica/c1/n1';
const hourMs = 60 * minuteMs;

async function loseAndResume(fleet: ScriptedFleet, run: string): Promise<void> {
  fleet.server.loseAll();
  await fleet.resume(run);
}

function holdIdsOf(fleet: ScriptedFleet, run: string): string[] {
  return fleet.status(run)?.accounts?.[0]?.holds?.map(({ id }) => id) ?? [];
}

describe('a single migration whose workflow was lost [OPS-16]', () => {
  test.each([
    ['with probes', 60, 20],
    ['without probes', null, 10],
  ])('a resumed soak %s keeps its elapsed time', async (_how, probeEverySeconds, left) => {
    const fleet = await openFleet();
    const policy = { soakSeconds: 3_600, probeEverySeconds };
    await fleet.waits(fleet.migrate('c1/n1', policy), 'soak');
    await fleet.pass(40 * minuteMs);
    fleet.server.loseAll();
    await fleet.pass(10 * minuteMs);
    const resumedMs = fleet.world.nowMs;
    await fleet.waits(fleet.migrate('c1/n1', policy), 'finalize');
    const minutes = (fleet.world.nowMs - resumedMs) / minuteMs;
    expect(minutes).toBeGreaterThan(left - 1);
    expect(minutes).toBeLessThan(left + 4);
  });

  test('a resumed migration reports that its soak begins anew if the store has lost the elapsed time', async () => {
    const fleet = await openFleet();
    const policy = { soakSeconds: 3_600, probeEverySeconds: 60 };
    await fleet.waits(fleet.migrate('c1/n1', policy), 'soak');
    fleet.server.loseAll();
    fleet.control.empty();
    expect(await fleet.waits(fleet.migrate('c1/n1', policy), 'soak')).toContain('counted anew');
  });

  test.each([
    ['approveCutover', 'approval', 'c1/n1 swap'],
    ['complete', 'soak', 'c1/n1 finalize'],
    ['rollback', 'soak', 'c1/n1 probe-back'],
  ])('a resumed migration carries out an undelivered %s', async (name, wait, step) => {
    const fleet = await openFleet();
    const policy = { soakSeconds: 86_400, approval: wait === 'soak' ? 'none' : 'manual' } as const;
    await fleet.waits(fleet.migrate('c1/n1', policy), wait);
    fleet.break('agent m1');
    const { proof } = (fleet.status(member) as MigrationStatus).view ?? {};
    expect(await fleet.request(member, name, { ...proof })).toEqual({ fresh: true, paused: false });
    fleet.server.loseAll();
    fleet.repair();
    fleet.migrate('c1/n1', policy);
    await fleet.pass(5 * minuteMs);
    expect(fleet.steps).toContain(step);
  });

  test('a resumed migration keeps a pause, with its id, and a throttle that never reached its agent', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    fleet.break('agent m1');
    await fleet.request(member, 'pause', { by: 'ann' });
    await fleet.request(member, 'throttle', { bytesPerSecond: 5_000 });
    const ids = holdIdsOf(fleet, member);
    fleet.server.loseAll();
    fleet.repair();
    await fleet.waits(fleet.migrate('c1/n1'), 'paused');
    expect(holdIdsOf(fleet, member)).toEqual(ids);
    expect(fleet.status(member)).toMatchObject({ bytesPerSecond: 5_000 });
  });

  test('a resumed migration keeps a standing override that never reached its agent', async () => {
    const fleet = await openFleet();
    const policy = { approval: 'manual' } as const;
    await fleet.waits(fleet.migrate('c1/n1', policy), 'approval');
    fleet.break('agent m1');
    await fleet.request(member, 'allow', { allow: ['low-space'] });
    fleet.server.loseAll();
    fleet.repair();
    const probes = answering(fleet, 'probe');
    await fleet.waits(fleet.migrate('c1/n1', policy), 'approval');
    const { proof } = (fleet.status(member) as MigrationStatus).view ?? {};
    await fleet.request(member, 'approveCutover', { ...proof });
    await fleet.waits(member, 'soak');
    expect(probes).toMatchObject([{ site: { allow: ['low-space'] } }]);
  });

  test('a resumed migration does not repeat a rollback that was cancelled', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    fleet.node('c1/n2').downUntilMs = Infinity;
    await fleet.request(member, 'rollback');
    await fleet.waits(member, 'lease');
    await fleet.request(member, 'cancelRollback');
    fleet.server.loseAll();
    fleet.node('c1/n2').downUntilMs = 0;
    await fleet.waits(fleet.migrate('c1/n1'), 'finalize');
    expect(fleet.did('rollback-stop')).toEqual([]);
  });
});

test.each(['migration', 'cluster', 'fleet'] as const)(
  'a %s says that a request is not durable while the store is down [OPS-16]',
  async (scope) => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = scope === 'migration' ? fleet.migrate('c1/n1') : fleet.rollOut(scope);
    await fleet.waits(run, 'finalize');
    const throttle = () => fleet.request(run, 'throttle', { bytesPerSecond: 5_000 });
    fleet.control.storeDownUntilMs = Infinity;
    expect(await throttle()).toMatchObject({ fresh: true, isDurable: false });
    fleet.control.storeDownUntilMs = 0;
    await fleet.pass(minuteMs);
    expect(await throttle()).not.toHaveProperty('isDurable');
  },
);

describe.each(['cluster', 'fleet'] as const)('a %s whose workflows were lost [OPS-16]', (scope) => {
  test('a rollout that is lost just after it has accepted a finalize carries it out when it is resumed', async () => {
    const fleet = await openFleet({ soakSeconds: 86_400 });
    const run = fleet.rollOut(scope);
    await fleet.waits(run, 'soak');
    fleet.server.latencyMs = () => 4_000;
    await fleet.request(run, 'complete');
    expect(fleet.did('finalize')).toEqual([]);
    await loseAndResume(fleet, run);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a pause keeps its id when a lost rollout is resumed, so the command that was printed before still lifts it', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut(scope);
    await fleet.after('c1/n1 probe');
    await fleet.request(run, 'pause', { by: 'ann' });
    const lift = holdIdsOf(fleet, run);
    await fleet.pass(minuteMs);
    await loseAndResume(fleet, run);
    await fleet.waits(run, 'paused');
    await fleet.request(run, 'resume', { lift });
    await fleet.waits(run, 'finalize');
  });

  test('a resumed rollout does not migrate a member that an operator has rolled back, until a resume lifts that rollback', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut(scope);
    await fleet.waits(run, 'finalize');
    await fleet.request('cluster/c1', 'rollback', { member: 'n1' });
    await fleet.waits('cluster/c1', 'stopped');
    await loseAndResume(fleet, run);
    await fleet.pass(minuteMs);
    await fleet.request(run, 'resume');
    await fleet.pass(hourMs);
    expect(fleet.did('stop')).toEqual(members);
    const { decided = [] } = fleet.status('cluster/c1')?.accounts?.[0] ?? {};
    await fleet.request('cluster/c1', 'resume', { lift: decided.map(({ id }) => id) });
    await fleet.waits(run, 'finalize');
    expect(fleet.did('stop')).toEqual([...members, 'c1/n1']);
  });
});

describe('a cluster whose workflows were lost [OPS-16]', () => {
  test('a resumed rollout keeps the sizes and downtimes of its members', async () => {
    const fleet = await openFleet();
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    await fleet.request(member, 'complete');
    await fleet.ends(member);
    await fleet.pass(minuteMs);
    const figures = () =>
      (fleet.status(run) as ClusterStatus).members.map(({ size, report }) => [
        size,
        report?.effect,
      ]);
    const before = figures();
    expect(before.flat()).not.toContain(undefined);
    await loseAndResume(fleet, run);
    await fleet.pass(minuteMs);
    expect(figures()).toEqual(before);
  });

  test('a resumed rollout’s report has the downtime and the proof of a member that had finished before the loss [OPS-27]', async () => {
    const fleet = await openFleet();
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    await fleet.request(member, 'complete');
    await fleet.ends(member);
    await fleet.pass(minuteMs);
    await loseAndResume(fleet, run);
    await fleet.waits(run, 'finalize');
    await fleet.request(run, 'complete');
    await fleet.ends(run);
    const report = fleet.control.reports.get(run);
    const row = { outcome: 'finalized', proof: expect.any(String), downtimeMs: expect.any(Number) };
    expect(report?.members).toMatchObject([row, row, row]);
    expect(fleet.server.runOf(run)?.closing).toMatchObject({ result: { totals: report?.totals } });
  });

  test('a rollout that is resumed after its deadline keeps its soaking members, and remembers their order for a rollback', async () => {
    const fleet = await openFleet({ deadlineSeconds: 3_600, order: ['n2', 'n1'] });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    await fleet.pass(hourMs);
    await loseAndResume(fleet, run);
    await fleet.pass(minuteMs);
    expect(fleet.status(run)?.waiting?.kind).toBe('finalize');
    await fleet.request(run, 'rollback');
    await fleet.ends(run);
    expect(fleet.did('rollback-stop')).toEqual(fleet.did('stop').toReversed());
  });
});

describe('a fleet', () => {
  const waves = [{ clusters: 1 }, { clusters: '100%' }];

  test('a resumed fleet keeps its downtime so far, and the approval of a wave that has not begun [OPS-16]', async () => {
    const given = { clusters: 2, approval: 'per-wave', finalize: 'per-cluster', waves } as const;
    const fleet = await openFleet(given);
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'wave-approval');
    await fleet.ends('cluster/c1');
    await fleet.request(run, 'pause');
    await fleet.request(run, 'approve');
    const { effect } = fleet.status(run) as FleetStatus;
    expect(effect?.downtimeMs).toBeGreaterThan(0);
    await loseAndResume(fleet, run);
    await fleet.pass(minuteMs);
    expect(fleet.status(run)).toMatchObject({ effect });
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test.each([
    ['cluster/c1', 'c1', 'fleet/prod'],
    [member, 'n1', 'cluster/c1'],
  ])('the terminated %s restarts once its parent is told [OPS-16]', async (id, part, parent) => {
    const fleet = await openFleet({ shape: 'binary', soakSeconds: 86_400 });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'soak');
    fleet.server.terminate(run);
    fleet.server.terminate('cluster/c1');
    await fleet.resume(run);
    await fleet.pass(minuteMs);
    fleet.server.terminate(run);
    await fleet.resume(run);
    await fleet.pass(minuteMs);
    fleet.server.terminate(id);
    await fleet.pass(minuteMs);
    expect(fleet.server.isRunning(id)).toBe(false);
    await fleet.during(fleet.server.update(parent, { name: 'partGone', given: { part } }));
    await fleet.pass(10_000);
    expect(fleet.server.isRunning(id)).toBe(true);
  });

  test.each([false, true])(
    'a fleet migrates a cluster that an operator has rolled back again only after a resume that names it (lost: %s) [OPS-25]',
    async (isLost) => {
      const fleet = await openFleet({ shape: 'binary' });
      const run = fleet.rollOut('fleet');
      await fleet.waits(run, 'finalize');
      await fleet.request('cluster/c1', 'rollback', { by: 'ann', reason: 'too slow' });
      await fleet.ends('cluster/c1');
      if (isLost) await loseAndResume(fleet, run);
      await fleet.pass(minuteMs);
      await fleet.request(run, 'resume');
      await fleet.pass(hourMs);
      expect(fleet.did('stop')).toEqual(members);
      const reason = 'ann rolled it back: too slow';
      expect(fleet.status(run)).toMatchObject({
        counts: { failed: 0, rolledBack: 1 },
        clusters: [{ outcome: 'rolled-back', rolledBackBy: 'ann', reason }],
      });
      await expect(fleet.request(run, 'resume', { clusters: ['c2'] })).rejects.toThrow('c2');
      await fleet.request(run, 'resume', { clusters: ['c1'], lift: [] });
      await fleet.waits(run, 'finalize');
      expect(fleet.did('stop')).toHaveLength(6);
    },
  );

  test.each([
    ['cluster/c1', 'fleet/prod'],
    [member, 'cluster/c1'],
  ])(
    'a plain resume of its parent does not continue the abandoned %s, but a resume that names the abandon does [OPS-16]',
    async (part, parent) => {
      const fleet = await openFleet({ shape: 'binary' });
      await fleet.waits(fleet.rollOut('fleet'), 'finalize');
      await fleet.request(part, 'abandon');
      await fleet.pass(minuteMs);
      await fleet.request(parent, 'resume');
      await fleet.pass(hourMs);
      expect(fleet.server.isRunning(part)).toBe(false);
      await fleet.resume(part);
      await fleet.pass(minuteMs);
      expect(fleet.server.isRunning(part)).toBe(true);
    },
  );

  test.each([3, 100])(
    'a resume migrates a rolled-back cluster again, even if its old workflow takes %d s to close [OPS-25]',
    async (seconds) => {
      const fleet = await openFleet({ shape: 'binary' });
      const run = fleet.rollOut('fleet');
      await fleet.waits(run, 'finalize');
      const { server, world } = fleet;
      const signal = server.signal.bind(server);
      // The cluster hears late that its last report has arrived, and closes only then.
      server.signal = async (to, message) => {
        await signal(to, message);
        const { outcome } = message.given as { outcome?: unknown };
        if (to === run && outcome === 'rolled-back') await world.sleep(seconds * 1000);
      };
      await fleet.request('cluster/c1', 'rollback');
      await fleet.until(() => (fleet.status(run) as FleetStatus).counts.rolledBack === 1);
      expect(fleet.server.isRunning('cluster/c1')).toBe(true);
      await fleet.request(run, 'resume', { clusters: ['c1'] });
      await fleet.pass(15 * minuteMs);
      expect(fleet.did('stop')).toHaveLength(6);
    },
  );

  test('a fleet ends as rolled back once its only cluster is rolled back and skipped [OPS-25]', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'finalize');
    await fleet.request('cluster/c1', 'rollback');
    await fleet.waits(run, 'budget');
    await fleet.request(run, 'skip', { cluster: 'c1' });
    expect(await fleet.ends(run)).toBe('rolled-back');
  });
});
