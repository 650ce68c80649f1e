/** A backfill makes the server start a run long after its time, as it does after an outage. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { scheduledRolloutId, scheduleId } from '../../../core/ids.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const due = new Date('2024-02-29T04:00:00Z');

describe.skipIf(missing('temporal'))('a late run of a schedule', () => {
  let fleet: FleetEnvironment;
  let schedules: ScheduleClient;

  // Without an agent, a rollout lasts until it is abandoned.
  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters: ['a', 'b', 'c', 'd', 'e'] });
    schedules = new ScheduleClient({ client: fleet.temporal });
    await fleet.run(['control', 'api']);
  });

  afterAll(() => fleet.close());

  async function create(name: string): Promise<void> {
    const when = ['--cron', '0 4 29 feb *', '--time-zone', 'UTC', '--overlap', 'buffer-one'];
    const what = ['--fleet', name, '--clusters', name, ...(await fleet.files({}))];
    await fleet.cli('schedule', 'create', name, ...when, ...what);
  }

  function runLate(name: string): Promise<void> {
    const [start, end] = [new Date(due.getTime() - 1000), new Date(due.getTime() + 1000)];
    const handle = fleet.temporal.schedule.getHandle(scheduleId(name));
    return handle.backfill({ start, end, overlap: 'BUFFER_ONE' });
  }

  test('is missed if it has waited for nothing: notified once, and counted for the alert', async () => {
    await create('a');
    await runLate('a');
    const made = await fleet.cli('token', 'create', 'scrape', '--role', 'view', '-o', 'json');
    const { secret }: { secret: string } = JSON.parse(made);
    const headers = { authorization: `Bearer ${secret}` };
    await expect
      .poll(async () => (await fetch(`${fleet.apiUrl}/metrics`, { headers })).text())
      .toContain('quorumshift_schedule_missed_runs{schedule="a"} 1');
    await expect
      .poll(() => fleet.notices())
      .toEqual([expect.stringMatching(/^schedule\/a failed: s20240229T040000Z was missed/)]);
    expect(await fleet.cli('schedule', 'show', 'a')).toMatch(/, was missed\n.*schedule trigger a/);
    await expect(fleet.client.status('a')).rejects.toMatchObject({ code: 'rollout.not-found' });
  });

  test('is started if it has waited for the previous run', async () => {
    await create('b');
    // Temporal's new scheduler drops a run that has waited for longer than this.
    const { policies } = await fleet.temporal.schedule.getHandle(scheduleId('b')).describe();
    expect(policies.catchupWindow).toBe(365 * 86_400_000);
    await schedules.trigger('b');
    await fleet.until('b', 'the first run', ({ counts }) => counts.begun === 1);
    await runLate('b');
    await fleet.client.abandon('b', 'the next run is waiting');
    await expect
      .poll(async () => (await fleet.client.status('b')).rolloutId)
      .toBe(scheduledRolloutId(due));
    expect(await schedules.describe('b')).toMatchObject({ missed: 0 });
    expect((await fleet.client.status('b')).status?.startedMs).toBeGreaterThan(due.getTime());
  });

  test('counts from its due time if the control worker was down, unless it was triggered', async () => {
    await fleet.kill('control');
    // Without a deadline, a run is missed only after 90 s.
    const [lateMs, brief] = isExhaustive ? [91_000, {}] : [2_000, { deadlineSeconds: 1 }];
    const startOnce = async (
      name: string,
      how: 'due' | 'triggered',
      policy: Record<string, unknown>,
    ): Promise<number> => {
      const what = ['--fleet', name, '--clusters', name, ...(await fleet.files(policy))];
      await fleet.cli('schedule', 'create', name, '--every', '365d', ...what);
      const handle = fleet.temporal.schedule.getHandle(scheduleId(name));
      if (how === 'triggered') await schedules.trigger(name);
      else await handle.update((one) => ({ ...one, spec: { intervals: [{ every: 1000 }] } }));
      const run = await eventually(
        'a run',
        async () => (await schedules.describe(name)).recent[0] ?? null,
      );
      // One run is enough, but a pause would drop it.
      await handle.update((one) => ({ ...one, spec: {} }));
      return Date.parse(run.scheduledAt);
    };
    await startOnce('c', 'due', brief);
    const triggeredMs = await startOnce('d', 'triggered', brief);
    await expect.poll(Date.now, { timeout: 2 * lateMs }).toBeGreaterThan(triggeredMs + lateMs);
    const dueMs = await startOnce('e', 'due', { deadlineSeconds: '1h' });
    await fleet.run(['control']);

    await fleet.untilNotified(
      /^schedule\/c failed: .* missed, because Temporal or the control worker did not start it/,
    );
    await expect.poll(() => schedules.describe('c')).toMatchObject({ missed: 1 });
    await expect(fleet.client.status('c')).rejects.toMatchObject({ code: 'rollout.not-found' });
    const startOf = async (name: string): Promise<number> =>
      (
        await fleet.until(
          name,
          'it has begun',
          ({ counts, outcome }) => counts.total > 0 || outcome !== null,
        )
      ).startedMs;
    expect(await startOf('d')).toBeGreaterThan(triggeredMs + lateMs);
    expect(await startOf('e')).toBe(dueMs);
  });
});
