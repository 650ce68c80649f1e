/** Whether a schedule's run begins, and what a plan says before any rollout. */
import { describe, expect, test } from 'vitest';

import { scheduledRunText } from '../../../core/view/schedule-view.ts';
import type { RunNews } from '../../../workflows/messages.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { Freezing } = await import('../rollout/freezing.ts');

const watch = 'schedule/weekly';

interface Due {
  readonly overlap: 'skip' | 'buffer-one';
  readonly lateMs?: number;
  /** How long after this run was due the previous run ended. */
  readonly busyMs?: number;
  readonly lastFailure?: object;
}

/** Starts a run as Temporal's scheduler does, and the workflow that watches the schedule. */
function becomeDue({ server, world, rollouts }: ScriptedFleet, due: Due): string {
  const { overlap, lateMs = 0, busyMs = -minuteMs, lastFailure } = due;
  const atMs = world.nowMs - lateMs;
  const info = {
    typedSearchAttributes: { get: () => new Date(atMs) },
    startTime: new Date(world.nowMs),
    lastResult: { busyUntilMs: atMs + busyMs },
    lastFailure,
  };
  const pinned = { fleet: 'prod', snapshot: 'a digest', policy: rollouts[0]?.policy };
  const args = [{ ...pinned, schedule: 'weekly', overlap }];
  void server.start({ type: 'watchSchedule', workflowId: watch, args });
  void server.start({ type: 'scheduledFleet', workflowId: 'run', args, info });
  return 'run';
}

async function expectRun(fleet: ScriptedFleet, state: string): Promise<void> {
  await fleet.pass(2_000);
  expect(fleet.server.runOf(watch)?.shown['runs']).toMatchObject([{ state }]);
  expect(fleet.notified.includes(`${watch} failed`)).toBe(!['began', 'waiting'].includes(state));
}

describe('a schedule’s run [OPS-13]', () => {
  const lateMs = 10 * minuteMs;
  const unapproved = { shape: 'binary', approval: 'per-cluster' } as const;

  test.each<[Due, string]>([
    [{ overlap: 'skip', lateMs: 80_000 }, 'began'],
    [{ overlap: 'skip', lateMs, busyMs: 0 }, 'missed'],
    [{ overlap: 'buffer-one', lateMs, busyMs: 0 }, 'began'],
    [{ overlap: 'buffer-one', lateMs, busyMs: -1 }, 'missed'],
    [{ overlap: 'buffer-one', lateMs, lastFailure: {} }, 'began'],
  ])('a scheduled run that is due with %j is listed as %s', async (due, state) => {
    const fleet = await openFleet(unapproved);
    becomeDue(fleet, due);
    await expectRun(fleet, state);
    expect(fleet.server.isRunning('fleet/prod')).toBe(state === 'began');
    expect(fleet.server.runOf(watch)?.shown['late']).toBe(state === 'missed' ? 1 : undefined);
  });

  test.for([
    [null, 'skipped'],
    ['c1', 'began'],
  ] as const)('with a freeze of cluster %s, a due run is %s [OPS-21]', async ([cluster, state]) => {
    const fleet = await openFleet({ ...unapproved, clusters: 2 });
    new Freezing(fleet.world, fleet.control).create({ cluster });
    becomeDue(fleet, { overlap: 'buffer-one' });
    await expectRun(fleet, state);
    expect(fleet.control.notifications[0]?.text.includes('ann has frozen everything')).toBe(
      cluster === null ? true : undefined,
    );
    const [run] = (fleet.server.runOf(watch)?.shown['runs'] ?? []) as RunNews[];
    const shown = scheduledRunText({ ...run, scheduledAt: '2027-01-01T00:00Z' }, 'UTC');
    const lines = [...fleet.control.auditLog.values()].filter(({ subject }) => subject === watch);
    const texts = [shown, ...lines.map(({ reason }) => reason)];
    expect(
      texts.filter((text) => text.includes('was skipped, because ann has frozen')),
    ).toHaveLength(cluster === null ? 2 : 0);
  });

  test.for([
    ['fleet/prod', 'stop', 'skipped'],
    ['cluster/c1', 'pause', 'skipped'],
    ['fleet/prod', 'stop resume', 'skipped'],
    ['fleet/prod', 'stop lift', 'began'],
    ['fleet/prod', 'stop abandon', 'began'],
  ] as const)(
    'if a rollout is lost after %s got "%s", the next scheduled run is listed as %s [OPS-20]',
    async ([name, requests, state]) => {
      const fleet = await openFleet({ finalize: 'manual' });
      fleet.rollOut('fleet');
      await fleet.waits('cluster/c1', 'finalize');
      for (const request of requests.split(' '))
        await (request === 'lift' ? fleet.lift(name) : fleet.request(name, request));
      await fleet.pass(minuteMs);
      fleet.server.loseAll();
      becomeDue(fleet, { overlap: 'skip' });
      await expectRun(fleet, state);
      expect(fleet.server.isRunning('fleet/prod')).toBe(state === 'began');
    },
  );

  test('with overlap "skip", a scheduled run is skipped while another rollout of its fleet is running', async () => {
    const fleet = await openFleet(unapproved);
    fleet.rollOut('fleet');
    expect(await fleet.ends(becomeDue(fleet, { overlap: 'skip' }))).toBe('skipped');
    await expectRun(fleet, 'skipped');
  });

  test.each<[string, string, (fleet: ScriptedFleet) => unknown]>([
    ['nothing else happens', 'began', () => {}],
    ['the schedule pauses', 'dropped', ({ control }) => (control.schedule.state.paused = true)],
    [
      'the schedule is recreated',
      'dropped',
      ({ control, world }) => (control.schedule.info.createdAt = new Date(world.nowMs)),
    ],
    [
      'the schedule is paused and resumed',
      'dropped',
      (fleet) =>
        fleet.request('run', 'scheduleStopped', { how: 'paused', atMs: fleet.world.nowMs }),
    ],
  ])('if %s while a scheduled run waits, the run is listed as %s', async (_, state, meanwhile) => {
    const fleet = await openFleet(unapproved);
    const other = fleet.rollOut('fleet');
    fleet.server.suggestContinueAsNew(becomeDue(fleet, { overlap: 'buffer-one' }));
    await fleet.pass(3 * minuteMs);
    await expectRun(fleet, 'waiting');
    await meanwhile(fleet);
    fleet.server.terminate(other);
    await fleet.pass(minuteMs);
    await expectRun(fleet, state);
    expect(fleet.server.isRunning(other)).toBe(state === 'began');
  });

  test('a scheduled run that Temporal has missed is notified once', async () => {
    const fleet = await openFleet();
    fleet.control.schedule.info.numActionsMissedCatchupWindow = 1;
    const args = [{ schedule: 'weekly' }];
    void fleet.server.start({ type: 'watchSchedule', workflowId: watch, args });
    fleet.server.suggestContinueAsNew(watch);
    await fleet.pass(minuteMs);
    expect(fleet.notified).toEqual([`${watch} failed`]);
  });
});

describe('a plan', () => {
  const windows = [{ from: '01:00', to: '02:00' }];

  test.each([
    ['storage', 'hold', 3],
    ['staged', 'restart', 0],
    ['binary', 'hold', 0],
  ] as const)(
    'a plan of shape %s with atWindowEnd %s warns that %i nodes may stay down until the next window',
    async (shape, atWindowEnd, count) => {
      const fleet = await openFleet({ shape, atWindowEnd, windows, order: ['n2'] });
      const plan = await fleet.ask('planCluster', fleet.rollouts[0]);
      expect(plan).toMatchObject({ order: ['n2', 'n1', 'n3'], refusals: [] });
      expect(JSON.stringify(plan).match(/down until the next one/g) ?? []).toHaveLength(count);
      expect(fleet.steps).toEqual([]);
    },
  );

  test('a plan names a member that is being migrated, and a machine that does not answer', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n2', { approval: 'manual' }), 'approval');
    expect(
      await fleet.ask('planReplica', fleet.inputOf('c1/n1', { approval: 'manual' })),
    ).toMatchObject({
      findings: expect.arrayContaining([
        expect.objectContaining({ check: 'no wait while stopped' }),
        expect.objectContaining({ measured: expect.stringContaining('n2 is not healthy') }),
      ]),
    });
    fleet.break('agent m1');
    expect(await fleet.ask('planCluster', fleet.rollouts[0], { survey: 'checks' })).toMatchObject({
      members: [{ problem: 'the agent of machine m1 does not answer' }, {}, { problem: null }],
      survey: { isMigrating: true, inTransition: ['n2'], open: ['n2'] },
    });
    expect(await fleet.ask('readMachines', { hosts: ['m1', 'm2'], isPing: true })).toMatchObject([
      { answer: null, problem: 'its agent did not answer within 5 s' },
      { problem: null },
    ]);
  });
});
