/** A schedule's run beside a pause, a trigger, a deletion or another rollout [OPS-13]. */
import { ScheduleNotFoundError } from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';
import { expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

const watch = 'schedule/weekly';
const rolloutId = 's20010101T000000Z';
/** No cluster begins in the first hour. */
const closed: Setting = { windows: [{ from: '01:00', to: '02:00' }] };

/** The times are seconds since the run was due. */
interface Due {
  readonly overlap?: 'buffer-one';
  readonly startedAt?: number;
  readonly triggeredAt?: number;
  /** The previous run has learned of a pause. */
  readonly stoppedAt?: number;
  readonly isPaused?: true;
  readonly lastFailure?: object;
}

const dueMs = Date.UTC(2001, 0, 1);

function startWatch({ server }: ScriptedFleet, more: object = {}): void {
  const args = [{ schedule: 'weekly', ...more }];
  void server.start({ type: 'watchSchedule', workflowId: watch, args });
}

async function becomeDue(fleet: ScriptedFleet, due: Due = {}): Promise<void> {
  const { overlap = 'skip', startedAt = 0, triggeredAt, stoppedAt, lastFailure } = due;
  const { server, control, rollouts } = fleet;
  await fleet.pass(startedAt * 1000);
  const scheduleTime = { seconds: dueMs / 1000 + (triggeredAt ?? 0), nanos: triggeredAt && 1e6 };
  const recentActions = [{ scheduleTime, startWorkflowResult: { workflowId: 'run' } }];
  control.schedule.raw = { info: { recentActions } };
  control.schedule.state.paused = due.isPaused === true;
  const info = {
    typedSearchAttributes: { get: () => new Date(dueMs) },
    startTime: new Date(Date.now()),
    lastResult: { stoppedAtMs: stoppedAt && dueMs + stoppedAt * 1000 },
    lastFailure,
  };
  const pinned = { fleet: 'prod', snapshot: 'a digest', policy: rollouts[0]?.policy };
  const args = [{ ...pinned, schedule: 'weekly', overlap }];
  void server.start({ type: 'scheduledFleet', workflowId: 'run', args, info });
}

/** The request of the rollout that the run has begun, or else the reason that it has notified. */
async function fateOf(fleet: ScriptedFleet, ms = 2_000): Promise<unknown> {
  await fleet.pass(ms);
  const { server, control } = fleet;
  if (!server.isRunning('fleet/prod')) return control.notifications[0]?.text.split('.')[0];
  const { rolloutId: id, dueMs: due } = (server.runOf('fleet/prod')?.received[0] ?? {}) as never;
  return { rolloutId: id, dueMs: due };
}

const dropped = (how: string): string =>
  `${rolloutId} did not begin, because schedule weekly was ${how}`;

test.each<[string, Due, unknown]>([
  ['that was buffered during a pause is dropped', { stoppedAt: 5 }, dropped('paused')],
  [
    'that was triggered before a pause is dropped',
    { triggeredAt: 1, stoppedAt: 5 },
    dropped('paused'),
  ],
  [
    'that was triggered in a pause begins',
    { triggeredAt: 9, stoppedAt: 5, isPaused: true },
    { rolloutId },
  ],
  ['that was triggered is never late', { triggeredAt: 1, startedAt: 600 }, { rolloutId }],
  [
    'that is on time after a failed one counts from its due time',
    { overlap: 'buffer-one', lastFailure: {} },
    { rolloutId, dueMs },
  ],
])('a run %s', async (_name, due, fate) => {
  const fleet = await openFleet(closed);
  await becomeDue(fleet, due);
  expect(await fateOf(fleet)).toEqual(fate);
});

test('a run of a deleted schedule is dropped', async () => {
  const fleet = await openFleet(closed);
  await becomeDue(fleet);
  Object.defineProperty(fleet.control, 'schedule', {
    get: () => {
      throw new ScheduleNotFoundError('not found', 'weekly');
    },
  });
  expect(await fateOf(fleet)).toBe(dropped('deleted'));
});

test('a waiting run does not forget a pause when its history is long', async () => {
  const fleet = await openFleet(closed);
  const other = fleet.rollOut('fleet');
  await becomeDue(fleet, { overlap: 'buffer-one' });
  await fleet.pass(2_000);
  fleet.server.suggestContinueAsNew('run');
  fleet.server.terminate(other);
  await fleet.request('run', 'scheduleStopped', { how: 'paused', atMs: Date.now() });
  expect(await fateOf(fleet)).toBe(dropped('paused'));
});

test('a run is not skipped for a rollout that has just ended, nor late after its wait', async () => {
  const fleet = await openFleet(closed);
  const { server } = fleet;
  const other = fleet.rollOut('fleet');
  const startChild = server.startChild.bind(server);
  server.startChild = (options) =>
    startChild(options).catch((error: unknown) => {
      server.terminate(other);
      throw error;
    });
  await becomeDue(fleet, { startedAt: 80 });
  server.suggestContinueAsNew('run');
  expect(await fateOf(fleet, minuteMs)).toEqual({ rolloutId });
});

test('a run is skipped beside the rollout of another schedule with the same id', async () => {
  const fleet = await openFleet(closed);
  Object.assign(fleet.server.memoOf(fleet.rollOut('fleet')) ?? {}, { rolloutId });
  await becomeDue(fleet);
  expect(await fleet.ends('run')).toBe('skipped');
});

test('a run whose start fails does not wait as if another rollout ran', async () => {
  const fleet = await openFleet(closed);
  await becomeDue(fleet);
  fleet.server.onStart = () => {
    throw ApplicationFailure.nonRetryable('the namespace is gone');
  };
  expect(await fleet.ends('run')).toBe('failed');
});

test('a run takes the next free id, and is listed with it beside the earlier runs', async () => {
  const fleet = await openFleet(closed);
  await fleet.control.store.rollouts.open({ fleet: 'prod', rolloutId, snapshot: 'a digest' });
  const earlier = { rolloutId: 's20001225T000000Z', state: 'missed', atMs: 1 };
  startWatch(fleet, { late: 1, runs: [earlier] });
  await fleet.pass(0);
  expect(fleet.server.runOf(watch)?.shown).toEqual({ late: 1, runs: [earlier] });
  await becomeDue(fleet);
  const beganAs = 's20010101T000001Z';
  expect(await fateOf(fleet)).toEqual({ rolloutId: beganAs, dueMs });
  const runs = [earlier, { rolloutId, state: 'began', beganAs }];
  expect(fleet.server.runOf(watch)?.shown).toMatchObject({ runs });
});
