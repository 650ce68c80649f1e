/**
 * Maintenance windows: whether one is open, and for how long. Times are local times in the window's
 * time zone. If clocks are set back, a time that occurs twice means the first. If they are set
 * forward, a time that does not occur means the moment of the change.
 */
import { dayMs, hourMs, minuteMs, zoneOf } from '../../core/time/time-zone.ts';
import type { MaintenanceWindow } from '../../schemas/rollout-policy.ts';

export type WindowState =
  /** Null if it never closes. */
  | { readonly open: true; readonly closesInMs: number | null }
  /** Null if no window opens within a year. */
  | { readonly open: false; readonly opensInMs: number | null };

interface Interval {
  readonly fromMs: number;
  /** Exclusive. */
  readonly toMs: number;
}

/** Windows repeat weekly. */
const nearDays = 9;
/** Daylight saving rules repeat yearly. */
const farDays = 400;

/** Adjacent and overlapping windows count as one. Without any windows, the state is always open. */
export function windowAt(windows: readonly MaintenanceWindow[], atMs: number): WindowState {
  if (windows.length === 0) return { open: true, closesInMs: null };
  const near = stateWithin(windows, atMs, nearDays);
  return near ?? stateWithin(windows, atMs, farDays) ?? never(windows, atMs);
}

/** Null when nothing changes within this many days. */
function stateWithin(
  windows: readonly MaintenanceWindow[],
  atMs: number,
  days: number,
): WindowState | null {
  const intervals = merged(windows.flatMap((window) => intervalsOf(window, atMs, days)));
  const next = intervals.find(({ toMs }) => toMs > atMs);
  // A window that begins or ends in the last days may extend beyond them.
  const knownMs = atMs + (days - 2) * dayMs;
  if (next === undefined) return null;
  if (next.fromMs > atMs) {
    return next.fromMs > knownMs ? null : { open: false, opensInMs: next.fromMs - atMs };
  }
  return next.toMs > knownMs ? null : { open: true, closesInMs: next.toMs - atMs };
}

function never(windows: readonly MaintenanceWindow[], atMs: number): WindowState {
  const intervals = windows.flatMap((window) => intervalsOf(window, atMs, nearDays));
  const open = intervals.some(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs);
  return open ? { open, closesInMs: null } : { open, opensInMs: null };
}

function merged(intervals: readonly Interval[]): Interval[] {
  const union: Interval[] = [];
  for (const interval of intervals.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = union.at(-1);
    if (last === undefined || interval.fromMs > last.toMs) union.push(interval);
    else union.splice(-1, 1, { ...last, toMs: Math.max(last.toMs, interval.toMs) });
  }
  return union;
}

/** The windows that open on the local days from two before `atMs` to the given number after it. */
function intervalsOf(window: MaintenanceWindow, atMs: number, days: number): Interval[] {
  const zone = zoneOf(window.timeZone);
  const today = Math.floor((atMs + zone.offsetAt(atMs)) / dayMs);
  const fromMs = timeOf(window.from);
  const toMs = timeOf(window.to);
  const lasts = toMs > fromMs ? toMs : toMs + dayMs;
  const found: Interval[] = [];
  for (let day = today - 2; day <= today + days; day += 1) {
    if (!opensOn(window, day)) continue;
    const interval = {
      fromMs: zone.instantOf(day * dayMs + fromMs),
      toMs: zone.instantOf(day * dayMs + lasts),
    };
    if (interval.fromMs < interval.toMs) found.push(interval);
  }
  return found;
}

const weekdays = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const;

/** `day` counts from 1 January 1970. */
function opensOn({ days }: MaintenanceWindow, day: number): boolean {
  const weekday = weekdays[new Date(day * dayMs).getUTCDay()];
  return days === undefined || days.some((opening) => opening === weekday);
}

/** `22:30`, in milliseconds of the day. */
function timeOf(text: string): number {
  const [hours, minutes] = text.split(':').map(Number);
  return (hours ?? 0) * hourMs + (minutes ?? 0) * minuteMs;
}
