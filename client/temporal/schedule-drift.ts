/**
 * Compares a schedule's settings with what Temporal will do, which any of its users can edit.
 * The server turns a cron expression into ranges, so both sides are written in one normal form.
 */
import type { ScheduleDescription } from '@temporalio/client';
import type { temporal } from '@temporalio/proto';

import { parseCron } from '../../core/time/cron.ts';
import type { ScheduleSettings } from './schedule-settings.ts';

/** The values of each field, in cron's order. */
type Fields = readonly Iterable<number>[];

const fieldSizes = [60, 24, 31, 12, 7];

/** Describes Temporal's times and overlap policy. Null if they match the settings. */
export function driftOf(described: ScheduleDescription, settings: ScheduleSettings): string | null {
  const { when, timeZone, overlap } = settings;
  const wanted = wantedTimes(settings);
  if (wanted === null) return null;
  const { spec, state } = described.raw.schedule ?? {};
  const { startAt, endAt, jitter } = described.spec;
  const calendars = (spec?.structuredCalendar ?? []).map(serverCalendar);
  const intervals = (spec?.interval ?? []).map(({ interval, phase }) =>
    intervalText(Number(interval?.seconds ?? 0), Number(phase?.seconds ?? 0)),
  );
  const times = listText([...calendars, ...intervals]);
  const zone = spec?.timezoneName || 'UTC';
  const policy = (described.policies.overlap ?? 'SKIP').toLowerCase().replace('_', '-');
  const extras = [
    calendars.length > 0 && zone !== (('cron' in when && timeZone) || 'UTC') && `in ${zone}`,
    ...(spec?.excludeStructuredCalendar ?? []).map((one) => `except ${serverCalendar(one)}`),
    startAt && `from ${startAt.toISOString()}`,
    endAt && `until ${endAt.toISOString()}`,
    jitter && `up to ${jitter / 1000} s later`,
    state?.limitedActions && !('at' in when) && `${Number(state.remainingActions)} more times`,
    policy !== overlap && `overlap ${policy}`,
  ].filter(Boolean);
  return times === listText(wanted) && extras.length === 0 ? null : [times, ...extras].join(', ');
}

/** Null for an expression that only an earlier release accepted. */
function wantedTimes({ when, asCron }: ScheduleSettings): string[] | null {
  if ('everySeconds' in when) return [intervalText(when.everySeconds, when.offsetSeconds)];
  if ('at' in when) {
    const at = new Date(when.at);
    const date = [at.getUTCMinutes(), at.getUTCHours(), at.getUTCDate(), at.getUTCMonth() + 1];
    const fields = [...date.map((value) => [value]), [0, 1, 2, 3, 4, 5, 6]];
    return [calendarText(fields, [at.getUTCSeconds()], [at.getUTCFullYear()])];
  }
  const sent = when.cron
    .map(parseCron)
    .flatMap((cron) => (asCron && typeof cron !== 'string' ? cron.forServer.map(parseCron) : cron));
  if (!sent.every((cron) => typeof cron !== 'string')) return null;
  return sent.map(({ values = [] }) => calendarText(values, [0], []));
}

function serverCalendar(calendar: temporal.api.schedule.v1.IStructuredCalendarSpec): string {
  const { second, minute, hour, dayOfMonth, month, dayOfWeek, year } = calendar;
  const fields = [minute, hour, dayOfMonth, month, dayOfWeek].map(valuesIn);
  return calendarText(fields, valuesIn(second), valuesIn(year));
}

function valuesIn(ranges: temporal.api.schedule.v1.IRange[] | null | undefined): number[] {
  return (ranges ?? []).flatMap(({ start, end, step }) => {
    const [from, by] = [start ?? 0, step || 1];
    const length = Math.floor(Math.max(0, (end ?? 0) - from) / by) + 1;
    return Array.from({ length }, (_, i) => from + i * by);
  });
}

function calendarText(fields: Fields, seconds: number[], years: number[]): string {
  const texts = fields.map((field, i) => {
    const values = [...new Set(field)].toSorted((a, b) => a - b);
    return values.length === fieldSizes[i] ? '*' : values.join();
  });
  const second = seconds.join() === '0' ? '' : ` at second ${seconds.join()}`;
  return `"${texts.join(' ')}"${second}${years.length === 0 ? '' : ` in ${years.join()}`}`;
}

function intervalText(every: number, offset: number): string {
  return `every ${every} s${offset === 0 ? '' : ` with an offset of ${offset} s`}`;
}

function listText(times: readonly string[]): string {
  return [...new Set(times)].toSorted().join(' and ') || 'no times';
}
