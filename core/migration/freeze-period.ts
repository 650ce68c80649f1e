/** Reads the start and the end of a freeze, as people write them. Pure. */
import { fail, hasCode } from '../errors.ts';
import { momentText, type Freeze } from './freezes.ts';
import { dayMs, hourMs, isZoneName, minuteMs, zoneOf } from '../time/time-zone.ts';

interface WrittenPeriod {
  readonly from?: string;
  readonly until?: string;
  readonly timeZone?: string;
}

const pattern =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?(\.\d+)? ?(Z|UTC|[+-]\d\d:?[0-5]\d)?)?$/i;

const furthestOffsetMs = 14 * hourMs;

/** The latest time that a freeze may name. A later year would have five digits. */
const lastMs = Date.UTC(10_000, 0, 1) - 1;

/**
 * Parses a freeze's period. A start in the past counts as now.
 * @throws `freeze.invalid`
 */
export function periodOf(
  { from, until, timeZone = 'UTC' }: WrittenPeriod,
  nowMs: number,
): Pick<Freeze, 'fromMs' | 'untilMs'> {
  if (!isZoneName(timeZone))
    refuse(`the time zone "${timeZone}" is unknown: use an IANA name such as Europe/Berlin`);
  const fromMs = from === undefined ? nowMs : momentOf(from, { timeZone, days: 0 });
  const untilMs = until === undefined ? null : momentOf(until, { timeZone, days: 1 });
  if (Math.max(fromMs, untilMs ?? 0) > lastMs)
    refuse('it reaches beyond the year 9999: omit the end, and it lasts until it is lifted');
  if (untilMs !== null && untilMs <= nowMs) refuse(`its end, ${momentText(untilMs)}, has passed`);
  if (untilMs !== null && untilMs <= fromMs)
    refuse(`its end, ${momentText(untilMs)}, is not after its start, ${momentText(fromMs)}`);
  return { fromMs: fromMs > nowMs ? fromMs : null, untilMs };
}

/**
 * Whether the period's end has passed.
 * @throws `freeze.invalid`
 */
export function hasPassed({ until, timeZone = 'UTC' }: WrittenPeriod, nowMs: number): boolean {
  return (
    until !== undefined && isZoneName(timeZone) && momentOf(until, { timeZone, days: 1 }) <= nowMs
  );
}

/**
 * Converts a time as people write it to ISO 8601. Any other text, also a date alone, stays as it
 * is.
 */
export function isoTimeOf(text: string, timeZone: string): string {
  if (pattern.exec(text)?.[2] === undefined) return text;
  try {
    const ms = momentOf(text, { timeZone: isZoneName(timeZone) ? timeZone : 'UTC', days: 0 });
    return new Date(ms).toISOString().replace('.000Z', 'Z');
  } catch (error) {
    if (hasCode(error, 'freeze.invalid')) return text;
    throw error;
  }
}

/** @param given.days the number of days that are added to a date without a time */
function momentOf(
  text: string,
  given: { readonly timeZone: string; readonly days: number },
): number {
  const [, date, time, seconds = ':00', fraction = '', offset] = pattern.exec(text.trim()) ?? [];
  const written = `${date}T${time ?? '00:00'}${seconds}`;
  const local = Date.parse(`${written}${fraction.slice(0, 4)}Z`);
  // The parser accepts 30 February.
  if (Number.isNaN(local) || !new Date(local).toISOString().startsWith(written))
    refuse(`"${text}" is not a date or a time: write 2027-11-25, or 2027-11-25T18:00`);
  if (offset !== undefined) return local - offsetMs(offset);
  return zoneOf(given.timeZone).instantOf(local + (time === undefined ? given.days * dayMs : 0));
}

function offsetMs(offset: string): number {
  if (!/^[+-]/.test(offset)) return 0;
  const minutes = Number(offset.slice(1, 3)) * 60 + Number(offset.slice(-2));
  if (minutes * minuteMs > furthestOffsetMs) refuse(`no time zone has the offset ${offset}`);
  return (offset.startsWith('-') ? -minutes : minutes) * minuteMs;
}

function refuse(reason: string): never {
  throw fail('freeze.invalid', { reason });
}
