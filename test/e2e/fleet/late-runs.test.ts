/** A backfill makes the server start a run long after its time, as it does after an outage. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { scheduledRolloutId, scheduleId } from '../../../core/ids.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const due = new Date('2024-02-29T04:00:00Z');

describe.skipIf(missing('temporal'))('a late run of a buffer-one schedule', () => {
  let fleet: FleetEnvironment;
  let schedules: ScheduleClient;

  // Without an agent, a rollout lasts until it is abandoned.
  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters: ['a', 'b'] });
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
  });
});
