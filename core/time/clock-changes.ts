/**
 * The effect of clock changes on a cron expression's runs. A run at a skipped time does not happen.
 * At a repeated time, the Temporal server runs only at the second occurrence if the zone is ahead
 * of UTC, and at both if it is behind, because its `time.Date` (Go) first reads the time as UTC.
 */
import type { Cron } from './cron.ts';
import { dayMs, hourMs, minuteMs, zoneOf } from './time-zone.ts';

/** Daylight saving rules repeat yearly. */
const aheadDays = 366;

/** A sentence for each change within a year that a run falls into. */
export function clockChangeNotes(
  crons: readonly Cron[],
  { timeZone, nowMs }: { readonly timeZone: string; readonly nowMs: number },
): string[] {
  const timed = crons.filter(({ isHourly }) => !isHourly);
  if (timed.length === 0) return [];
  const zone = zoneOf(timeZone);
  const notes: string[] = [];
  for (let day = 0; day < aheadDays; day += 1) {
    const fromMs = nowMs + day * dayMs;
    const before = zone.offsetAt(fromMs);
    const after = zone.offsetAt(fromMs + dayMs);
    // Lord Howe Island shifts its clocks by half an hour, which moves a run but skips none.
    if (Math.abs(after - before) < hourMs) continue;
    const setMs = zone.changeWithin(fromMs, fromMs + dayMs);
    const [first, end] = [setMs + Math.min(before, after), setMs + Math.max(before, after)];
    for (let localMs = first; localMs < end; localMs += minuteMs) {
      const isOnce = after < before && localMs >= setMs;
      if (isOnce || !timed.some((cron) => cron.runsAt(localMs))) continue;
      const shown = new Date(localMs).toISOString().slice(0, 16).replace('T', ' ');
      notes.push(
        after > before
          ? `no run on ${shown}, because daylight saving time skips that time`
          : `two runs on ${shown}, because daylight saving time repeats that time`,
      );
      break;
    }
  }
  return notes;
}
