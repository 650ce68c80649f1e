import { readFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient, type ScheduleReport } from '../../../client/temporal/schedule-client.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { scheduleId } from '../../../core/ids.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

const long = { timeout: timeLimits.journey };

/** This time never comes during a test. */
const yearly = ['--cron', '0 4 29 feb *'];

/** Returns the next date that is the first or the last Sunday of this month. */
function nextSunday(which: 'first' | 'last', month: number): Date {
  const thisYear = new Date().getUTCFullYear();
  const [next] = [thisYear, thisYear + 1].flatMap((year) => {
    const day =
      which === 'first'
        ? new Date(Date.UTC(year, month - 1, 7))
        : new Date(Date.UTC(year, month, 0));
    day.setUTCDate(day.getUTCDate() - day.getUTCDay());
    return day.getTime() > Date.now() ? [day] : [];
  });
  if (next === undefined) throw new Error('a year has twelve months');
  return next;
}

describe.skipIf(missing('temporal'))('the schedule of a fleet', () => {
  let environment: FleetEnvironment;
  let schedules: ScheduleClient;
  /** This schedule becomes due while the other tests run. */
  let once: { at: string; made: ScheduleReport };

  beforeAll(async () => {
    const clusters = ['a', 'b', 'c'];
    environment = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
    schedules = new ScheduleClient({ client: environment.temporal });
    await environment.run();
    const at = new Date(Math.ceil(Date.now() / 1000) * 1000 + 30_000).toISOString();
    once = { at, made: await create('once', '--fleet', 'one', '--clusters', 'a', '--at', at) };
  });

  afterAll(async () => environment.close());

  async function create(name: string, ...args: readonly string[]): Promise<ScheduleReport> {
    const files = await environment.files({ finalize: 'per-cluster', soakSeconds: 0 });
    const shown = await environment.cli(
      'schedule',
      'create',
      name,
      ...files,
      ...args,
      '-o',
      'json',
    );
    return JSON.parse(shown) as ScheduleReport;
  }

  const runsOf = async (name: string) => (await schedules.describe(name)).recent;

  test(
    'a schedule skips a run while its previous run is in progress, and shows the reason when it is paused',
    long,
    async () => {
      const { client } = environment;
      await create('often', '--fleet', 'two', '--clusters', 'b', ...yearly, '--note', 'a drill');
      await environment.changeViews('b', { changePending: true });
      await schedules.trigger('often');
      await environment.until('two', 'it is rolled out', ({ counts }) => counts.moving === 1);
      await client.stop('two', 'held for the next run');
      await schedules.trigger('often');
      await eventually('the second run is skipped', async () => {
        // On a busy machine the server may not answer in time.
        const seen = await schedules.describe('often').catch(() => null);
        return seen?.skipped === 1;
      });
      await environment.changeViews('b', { changePending: false });
      await resumeAsAdvised(client, 'two');
      expect(await environment.outcome('two')).toBe('finalized');
      await schedules.pause('often', 'a freeze');
      const paused = await environment.cli('schedule', 'show', 'often');
      expect(paused).toMatch(/paused/);
      expect(paused).toMatch(/a freeze/);
      await expect.poll(() => environment.cli('schedule', 'list')).toMatch(/often\s+two\s+paused/);
      await schedules.resume('often', '');
      expect(await schedules.describe('often')).toMatchObject({ paused: false });
      await schedules.delete('often');
      const again = schedules.describe('often');
      await expect(again).rejects.toMatchObject({ code: 'schedule.not-found' });
    },
  );

  test('a schedule skips its run while a manual rollout is open', long, async () => {
    const { client } = environment;
    const given = await create('beside', '--fleet', 'three', '--clusters', 'c', ...yearly);
    const store = await openControlStore(environment);
    const { policy } = await store.snapshots.info(given.snapshot);
    await store.close();
    const { snapshot } = given;
    const byHand = { fleet: 'three', rolloutId: 'by-hand', snapshot, policy, requestedBy: 'test' };
    await environment.changeViews('c', { changePending: true });
    await client.start(byHand);
    await client.pause('three');
    await schedules.trigger('beside');
    await eventually('it is told of', async () => {
      const notices = await readFile(environment.path('notices'), 'utf8').catch(() => '');
      return /skipped, because rollout by-hand of fleet three is in progress/.test(notices);
    });
    await environment.changeViews('c', { changePending: false });
    await client.resume('three');
    expect(await environment.outcome('three')).toBe('finalized');
  });

  test('a Temporal schedule that has our id prefix but another creator is neither shown nor listed', async () => {
    const handle = await environment.temporal.schedule.create({
      scheduleId: scheduleId('foreign'),
      spec: { cronExpressions: ['0 4 29 feb *'] },
      action: { type: 'startWorkflow', workflowType: 'other', taskQueue: 'nobody' },
    });
    await expect(schedules.describe('foreign')).rejects.toMatchObject({
      code: 'schedule.not-found',
    });
    await eventually('the server to list it', async () => {
      for await (const one of environment.temporal.schedule.list()) {
        if (one.scheduleId === handle.scheduleId) return true;
      }
      return false;
    });
    const listed = await schedules.list({ limit: 100 });
    expect(listed.map(({ schedule }) => schedule)).not.toContain('foreign');
    // Temporal lists the newest first, but a limit keeps the first of ours by name.
    const limited = await schedules.list({ limit: 1 });
    expect(limited.map(({ schedule }) => schedule)).toEqual([listed[0]?.schedule]);
    await handle.delete();
  });

  test('creating a schedule is refused if its time is invalid, missing or past, or its name is taken', async () => {
    const wrong = create('wrong', '--fleet', 'one', '--cron', '61 0 * * *');
    await expect(wrong).rejects.toThrow(/times of schedule wrong are refused/);
    await create('taken', '--fleet', 'one', ...yearly);
    await expect(create('taken', '--fleet', 'one', ...yearly)).rejects.toThrow(/schedule\.exists/);
    await expect(create('never', '--fleet', 'one')).rejects.toThrow(/--cron, --every or --at/);
    const past = create('past', '--fleet', 'one', '--at', '2020-01-31T22:00:00Z');
    await expect(past).rejects.toThrow(/is in the past/);
    const third = create('third', '--fleet', 'one', '--cron', '0 22 * * sat#3');
    await expect(third).rejects.toThrow(/comment/);
  });

  test('a schedule with both day fields runs on either day as cron does, and one from an earlier release warns that it needs both', async () => {
    const days = (times: readonly string[]) => times.map((time) => new Date(time));
    const either = ['--cron', '0 4 1 * mon', '--time-zone', 'Europe/Berlin'];
    const made = await create('either', '--fleet', 'one', ...either);
    expect(made.notes).toEqual([]);
    expect(days(made.next).filter((day) => day.getUTCDate() !== 1).length).toBeGreaterThan(2);

    const { memo } = await environment.temporal.schedule.getHandle(scheduleId('either')).describe();
    const { asCron: _ours, ...earlier } = memo ?? {};
    await environment.temporal.schedule.create({
      scheduleId: scheduleId('earlier'),
      spec: { cronExpressions: ['0 4 1 * mon'], timezone: 'Europe/Berlin' },
      action: { type: 'startWorkflow', workflowType: 'scheduledFleet', taskQueue: 'nobody' },
      memo: earlier,
    });
    const { next } = await schedules.describe('earlier');
    for (const day of days(next)) expect([day.getUTCDate(), day.getUTCDay()]).toEqual([1, 1]);
    const listed = () => environment.cli('schedule', 'list');
    await expect
      .poll(listed)
      .toMatch(/^earlier .*\n {2}"0 4 1 \* mon": runs only .* both day fields/m);
  });

  test.each([
    { timeZone: 'Europe/Berlin', hour: 2, sunday: 'last', month: 3, runs: 0, says: [/^no run on/] },
    { timeZone: 'Europe/Berlin', hour: 2, sunday: 'last', month: 10, runs: 1, says: [] },
    {
      timeZone: 'America/New_York',
      hour: 1,
      sunday: 'first',
      month: 11,
      runs: 2,
      says: [/^two runs on/],
    },
  ] as const)(
    'a time that daylight saving affects in $timeZone in month $month gets $runs runs, with a note unless that is one',
    async ({ timeZone, hour, sunday, month, runs, says }) => {
      const day = nextSunday(sunday, month);
      const cron = ['--cron', `30 ${hour} ${day.getUTCDate()} ${month} *`, '--time-zone', timeZone];
      const { next, notes } = await create(`clocks-${month}`, '--fleet', 'one', ...cron);
      expect(notes).toEqual(says.map((text) => expect.stringMatching(text)));
      const thatYear = next.filter((time) => time.startsWith(String(day.getUTCFullYear())));
      expect(thatYear).toHaveLength(runs);
    },
  );

  test('a one-time schedule runs a rollout that is named after its time', long, async () => {
    const { at, made } = once;
    expect(made).toMatchObject({ when: { at }, next: [at], missed: 0 });
    await eventually('its run has begun', async () => (await runsOf('once')).length > 0);
    expect(await environment.outcome('one')).toBe('finalized');
    const { rolloutId } = await environment.client.status('one');
    expect(rolloutId).toBe(`s${at.replace(/\.\d+/, '').replaceAll(/[-:]/g, '')}`);
    expect(await schedules.describe('once')).toMatchObject({ next: [], recent: [{ rolloutId }] });
    expect(await environment.primaries('a')).toEqual(environment.targets('a'));
  });

  test.runIf(isLong)(
    'a run that was due while Temporal was down is counted and notified as missed',
    long,
    async () => {
      // The command refuses a time that has passed, and the kill must come before it too.
      const at = new Date(Math.ceil(Date.now() / 1000) * 1000 + 30_000).toISOString();
      await create('missed', '--fleet', 'four', '--clusters', 'a', '--at', at);
      await environment.killAll();
      const lateMs = Date.parse(at) + 65_000 - Date.now();
      // The catch-up window of a minute must pass while nothing runs, so there is nothing to poll.
      await new Promise((done) => setTimeout(done, lateMs));
      await environment.restartAll();
      await eventually('the missed run is told of', async () => {
        const notices = await readFile(environment.path('notices'), 'utf8').catch(() => '');
        return /1 runs of schedule missed were missed/.test(notices);
      });
      expect(await schedules.describe('missed')).toMatchObject({ missed: 1, recent: [] });
    },
  );
});
