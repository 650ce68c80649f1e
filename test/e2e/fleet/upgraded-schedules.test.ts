/** Schedules that an earlier release made: the next control worker lets them run today's code. */
import { readFile } from 'node:fs/promises';

import type { ScheduleDescription } from '@temporalio/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import {
  controlTaskQueue,
  releasedTaskQueue,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../../core/ids.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { earlierClient } from './earlier-client.ts';
import { FleetEnvironment, storeless } from './fleet-environment.ts';

const long = { timeout: timeLimits.journey };

/** The least that the server takes. */
const catchupWindowMs = 10_000;

describe.skipIf(missing('temporal'))('schedules of an earlier release', () => {
  let environment: FleetEnvironment;

  beforeAll(async () => {
    environment = await FleetEnvironment.create({ machines: 1, clusters: [] });
    await environment.run(['control']);
  });

  afterAll(async () => environment.close());

  const handleOf = (schedule: string) =>
    environment.temporal.schedule.getHandle(scheduleId(schedule));

  /**
   * Waits until the schedule satisfies `holds`, and returns its description. Failed requests are
   * retried, because a server that has just restarted does not answer at once.
   */
  const untilIs = (schedule: string, holds: (seen: ScheduleDescription) => boolean) =>
    eventually(`${schedule} is as it should be`, async () => {
      const seen = await handleOf(schedule)
        .describe()
        .catch(() => null);
      return seen !== null && holds(seen) ? seen : null;
    });

  const watcherOf = (schedule: string) => environment.workflow(scheduleWatchWorkflowId(schedule));

  async function create(schedule: string, more: object): Promise<void> {
    const schedules = new ScheduleClient({ client: earlierClient(environment.temporal) });
    const policy = { target: 'rocksdb:///data/{cluster}-{member}' };
    const when = { cron: ['30 4 * * sat', '0 4 1 * mon'] };
    await schedules.create(
      { schedule, fleet: 'f', snapshot: 's', policy, when, ...more },
      { pinnedId: 'r' },
    );
  }

  /** Returns every part of the schedule that a user has specified. */
  const kept = ({ spec, policies, state, memo, action }: ScheduleDescription) => ({
    spec,
    policies,
    state,
    memo,
    action: { ...action, taskQueue: '' },
  });

  const notices = async () => {
    const text = await readFile(environment.path('notices'), 'utf8').catch(() => '');
    return text.match(/\d+ runs of schedule once were missed/g) ?? [];
  };

  /**
   * Waits until the schedule's watcher runs on this queue and waits for the next run. By then the
   * watcher has reported what it had to.
   */
  const untilWatched = (schedule: string, queue: string = controlTaskQueue) =>
    eventually(`it is watched on ${queue}`, async () => {
      const { taskQueue } = await watcherOf(schedule).describe();
      const { events } = await watcherOf(schedule).fetchHistory();
      const waits = events?.some((event) => event.timerStartedEventAttributes != null);
      return taskQueue === queue && waits;
    });

  test('keep their times, pause and note, and report a missed run once', long, async () => {
    await create('paused', { timeZone: 'Europe/Berlin', paused: true, note: 'a freeze' });
    const before = await handleOf('paused').describe();
    expect(before.action.taskQueue).toBe(releasedTaskQueue);
    await untilWatched('paused', releasedTaskQueue);
    // By then everything has been killed, also on a busy machine.
    const at = new Date(Math.ceil(Date.now() / 1000) * 1000 + 15_000);
    await create('once', { when: { at: at.toISOString() } });
    await handleOf('once').update((present) => ({
      ...present,
      policies: { ...present.policies, catchupWindow: catchupWindowMs },
    }));
    await untilIs('once', ({ policies }) => policies.catchupWindow === catchupWindowMs);
    await untilWatched('once', releasedTaskQueue);

    await environment.killAll();
    // Nothing runs while the time passes in which the run could begin late.
    const lateMs = at.getTime() + catchupWindowMs + 1_000 - Date.now();
    await new Promise((done) => setTimeout(done, lateMs));
    await environment.restartServer();
    await untilIs('once', ({ info }) => info.numActionsMissedCatchupWindow === 1);
    await environment.run(['control']);
    const after = await untilIs('paused', ({ action }) => action.taskQueue === controlTaskQueue);
    expect(kept(after)).toEqual(kept(before));
    expect(after.state).toMatchObject({ paused: true, note: 'a freeze' });
    await untilWatched('once');
    await eventually('the missed run is reported', async () => (await notices()).length === 1);
    expect(await notices()).toEqual(['1 runs of schedule once were missed']);

    // As a client that was not upgraded leaves it: with the code of then, which reports by itself.
    await earlierClient(environment.temporal).workflow.start('watchSchedule', {
      workflowId: scheduleWatchWorkflowId('once'),
      taskQueue: releasedTaskQueue,
      args: [{ schedule: 'once' }],
      workflowIdConflictPolicy: 'TERMINATE_EXISTING',
    });
    await eventually('that code has reported it', async () => (await notices()).length === 2);
    await environment.kill('control');
    await environment.run(['control', storeless]);
    await untilWatched('once');
    expect(await notices()).toHaveLength(2);
  });
});
