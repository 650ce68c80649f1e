/** When a schedule that does not exist yet would run. */
import type { Cron } from './cron.ts';
import { dayMs, minuteMs, zoneOf } from './time-zone.ts';

/** Each minute is tried, so the search must end soon. */
const aheadMs = 62 * dayMs;

/** The first `count` moments after `nowMs` and within two months, in milliseconds since 1970. */
export function nextCronRuns(
  crons: readonly Cron[],
  given: { readonly timeZone: string; readonly nowMs: number; readonly count: number },
): number[] {
  const { timeZone, nowMs, count } = given;
  const zone = zoneOf(timeZone);
  const first = (Math.floor((nowMs + zone.offsetAt(nowMs)) / minuteMs) + 1) * minuteMs;
  const runs: number[] = [];
  for (let local = first; local < first + aheadMs && runs.length < count; local += minuteMs) {
    if (!crons.some((cron) => cron.runsAt(local))) continue;
    // As the Temporal server reads a local time (clock-changes.ts).
    const ms = local - zone.offsetAt(local - zone.offsetAt(local));
    const exists = ms + zone.offsetAt(ms) === local;
    if (exists && ms > nowMs) runs.push(ms);
  }
  return runs;
}

export function nextIntervalRuns(
  interval: { readonly everySeconds: number; readonly offsetSeconds: number },
  { nowMs, count }: { readonly nowMs: number; readonly count: number },
): number[] {
  const [everyMs, offsetMs] = [interval.everySeconds * 1000, interval.offsetSeconds * 1000];
  const passed = Math.floor((nowMs - offsetMs) / everyMs);
  return Array.from({ length: count }, (_, i) => (passed + 1 + i) * everyMs + offsetMs);
}
