/** `quorumshift schedule`: fleet rollouts that start automatically. */

import type { ScheduleGiven, Schedules } from '../../client/control-plane.ts';
import type { ScheduleReport } from '../../client/temporal/schedule-client.ts';
import { fail } from '../../core/errors.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { fleetScheduleSchema, type FleetSchedule } from '../../schemas/fleet-schedule.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { selectionOf, type SelectionOptions } from '../options/cluster-selection.ts';
import { withRollouts, type RolloutInputOptions } from '../options/rollout-input.ts';
import { scheduleNotes, scheduleText, whenText } from '../text/fleet-text.ts';
import { print, toJson, type OutputFormat } from '../text/output.ts';

interface ScheduleOptions extends ConnectionOptions {
  readonly output: OutputFormat;
  readonly note: string;
}

interface CreateOptions extends ScheduleOptions, RolloutInputOptions, SelectionOptions {
  readonly fleet: string;
  readonly cron?: readonly string[];
  readonly every?: number;
  readonly at?: string;
  readonly timeZone: string;
  readonly overlap: 'skip' | 'buffer-one';
  readonly paused?: boolean;
}

function withSchedules<T>(
  options: ConnectionOptions,
  work: (client: Schedules) => Promise<T>,
): Promise<T> {
  return withControlPlane(options, ({ schedules }) => work(schedules));
}

export async function create(schedule: string, options: CreateOptions): Promise<void> {
  const given = scheduleOf(schedule, options);
  const report = await withRollouts(
    { ...options, isStart: true },
    selectionOf(options),
    async (plane, rollouts) => {
      await plane.createSchedule(given, rollouts);
      return plane.schedules.describe(schedule);
    },
  );
  print(options.output, { t: 'created', ...report }, () => scheduleText(report));
}

const givenSchema = fleetScheduleSchema.omit({ snapshot: true, policy: true, requestedBy: true });

/** @throws `usage.invalid` */
function scheduleOf(schedule: string, options: CreateOptions): ScheduleGiven {
  const { fleet, timeZone, overlap, note, paused = false } = options;
  const when = timesOf(options);
  const given = { schedule, fleet, timeZone, overlap, note, paused, when };
  const parsed = givenSchema.safeParse(given, inPlainWords);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const reason = `${issue?.path.join('.') ?? ''} ${issue?.message ?? 'is invalid'}`;
  throw fail('usage.invalid', { reason });
}

function timesOf({ cron, every, at }: CreateOptions): FleetSchedule['when'] {
  if (cron !== undefined) return { cron: [...cron] };
  if (every !== undefined) return { everySeconds: every, offsetSeconds: 0 };
  if (at !== undefined) return { at };
  throw fail('usage.invalid', { reason: 'give a time with --cron, --every or --at' });
}

export async function list(options: ScheduleOptions & { readonly limit: number }): Promise<void> {
  const found = await withSchedules(options, (client) => client.list({ limit: options.limit }));
  if (options.output === 'jsonl') {
    for (const one of found) process.stdout.write(`${toJson(one)}\n`);
    return;
  }
  print(options.output, found, () =>
    found.length === 0 ? 'no schedules' : found.map(lineOf).join('\n'),
  );
}

function lineOf(report: ScheduleReport): string {
  const { schedule, fleet, when, timeZone, next, missed, paused } = report;
  const [first = 'never again'] = next.map((iso) => zonedText(iso, timeZone));
  const due = paused ? 'paused' : first;
  const late = missed === 0 ? '' : `  missed ${missed}`;
  const line = `${schedule.padEnd(24)} ${fleet.padEnd(24)} ${due.padEnd(38)} ${whenText(when, timeZone)}${late}`;
  return [line, ...scheduleNotes(report).map((note) => `  ${note}`)].join('\n');
}

export async function show(schedule: string, options: ScheduleOptions): Promise<void> {
  const report = await withSchedules(options, (client) => client.describe(schedule));
  print(options.output, report, () => scheduleText(report));
}

function steer(
  done: string,
  call: (client: Schedules, schedule: string, options: ScheduleOptions) => Promise<void>,
) {
  return async (schedule: string, options: ScheduleOptions): Promise<void> => {
    await withSchedules(options, (client) => call(client, schedule, options));
    print(options.output, { t: done, schedule }, () => `${done} schedule ${schedule}`);
  };
}

export const pause = steer('paused', (client, name, options) => client.pause(name, options.note));
export const resume = steer('resumed', (client, name, options) =>
  client.resume(name, options.note),
);
export const trigger = steer('triggered', (client, name) => client.trigger(name));
export const remove = steer('deleted', (client, name) => client.delete(name));
