/** `quorumshift schedule trigger`: starts a run now, and may follow it to its end. */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import type { Schedules } from '../../client/control-plane.ts';
import { fleetSubject } from '../../client/run-names.ts';
import { noteTrigger } from '../../client/schedules/note-trigger.ts';
import type { StartedRun } from '../../client/schedules/schedule-run.ts';
import { fail } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import { byApi, withControlPlane } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import { fleetText } from '../text/fleet-text.ts';
import { durationText, oneLine, print } from '../text/output.ts';
import { watchToEnd, type WatchOptions } from '../watch/watch.ts';
import { watchedFleet } from '../watch/watched-fleet.ts';
import { withLocalStore, type ScheduleOptions } from './schedule.ts';

const watchIntervalMs = 1_000;

interface TriggerOptions extends ScheduleOptions, WatchOptions {
  readonly reason?: string;
  readonly wait?: boolean;
}

export async function trigger(schedule: string, options: TriggerOptions): Promise<void> {
  const { reason, wait = false } = options;
  const started = await (byApi(options)?.schedules.start(schedule, { reason: reason ?? '' }) ??
    triggerHere(schedule, options));
  const { run: t, ...named } = started;
  print(options.output, { t, ...named }, () => triggerText(started, wait));
  if (wait) await follow(started, options);
}

async function triggerHere(schedule: string, options: TriggerOptions): Promise<StartedRun> {
  const started = await withControlPlane(options, ({ schedules }) => schedules.start(schedule));
  const [by, { reason = '' }] = [identity(), options];
  await withLocalStore(options, async (store) => {
    await noteTrigger(store, started, { by, reason });
    const line = { by, action: 'schedule.trigger', subject: scheduleId(schedule), reason };
    await store.audit.append({ id: randomUUID(), ...line, digests: [], outcome: 'done' });
  });
  return started;
}

function triggerText(started: StartedRun, waits: boolean): string {
  const { schedule, fleet, run, rolloutId, reason = '' } = started;
  if (run === 'skipped')
    return `skipped this run of schedule ${schedule} (${rolloutId}), because ${oneLine(reason)}`;
  return [
    run === 'waiting'
      ? `this run of schedule ${schedule} (${rolloutId}) waits, because a rollout of its fleet is in progress`
      : `triggered schedule ${schedule}: run ${rolloutId}`,
    ...(waits ? [] : [`watch it: quorumshift fleet status -w ${fleet}`]),
    `its report: quorumshift report ${fleet} --id ${rolloutId}`,
  ].join('\n');
}

/** Ends like `fleet status --watch`. @throws `schedule.not-begun`, `watch.timed-out` */
async function follow(started: StartedRun, options: TriggerOptions): Promise<void> {
  const { fleet } = started;
  const sinceMs = performance.now();
  const leftMs = (): number => (options.timeout ?? Infinity) - (performance.now() - sinceMs);
  const rolloutId = await withControlPlane(options, async ({ schedules }) => {
    for (; leftMs() > 0; await delay(watchIntervalMs)) {
      const begun = await begunAs(schedules, started);
      if (begun !== null) return begun;
    }
    const waited = durationText(options.timeout ?? 0);
    throw fail('watch.timed-out', { subject: `schedule ${started.schedule}`, waited });
  });
  const rest = options.timeout !== undefined && { timeout: leftMs() };
  const run = { fleet, rolloutId };
  await withControlPlane(options, ({ fleets }) =>
    watchToEnd(
      {
        name: fleetSubject(run).text,
        reports: (signal) => fleets.watch(run, { intervalMs: watchIntervalMs, signal }),
        look: watchedFleet,
        toText: (report) => fleetText({ ...report, members: [] }, options),
      },
      { ...options, ...rest },
    ),
  );
}

/**
 * The id of the run's rollout; null while the run waits.
 * @throws `schedule.not-begun`
 */
async function begunAs(schedules: Schedules, started: StartedRun): Promise<string | null> {
  const { schedule, scheduledAt, rolloutId } = started;
  const notBegun = (reason = ''): Error =>
    fail('schedule.not-begun', { schedule, scheduledAt, reason });
  if (started.run === 'skipped') throw notBegun(started.reason);
  const { recent, running } = await schedules.describe(schedule);
  const isOwn = (one: (typeof recent)[number]): boolean =>
    one.rolloutId === rolloutId ||
    Math.abs(Date.parse(one.scheduledAt) - Date.parse(scheduledAt)) < 1000;
  const run = recent.find(isOwn);
  if (run?.state === 'began') return run.rolloutId;
  if (run?.reason !== undefined) throw notBegun(run.reason);
  // Only the result tells whether Temporal still has the run in its buffer.
  if (run === undefined && running === 0) return (await schedules.result(started)).rolloutId;
  return null;
}
