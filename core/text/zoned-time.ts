import { isKnownZone } from '../time/time-zone.ts';

/** A moment on the clocks of an IANA time zone: `Sat 2026-12-26 22:00 Europe/Berlin`. */
export function zonedText(iso: string, zone: string): string {
  // Earlier releases stored schedules with any name.
  const timeZone = isKnownZone(zone) ? zone : 'UTC';
  const parts = new Intl.DateTimeFormat('en-US', {
    timeZone,
    weekday: 'short',
    year: 'numeric',
    month: '2-digit',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
  }).formatToParts(new Date(iso));
  const of = (name: string) => parts.find(({ type }) => type === name)?.value ?? '';
  const seconds = of('second') === '00' ? '' : `:${of('second')}`;
  const date = `${of('year')}-${of('month')}-${of('day')}`;
  return `${of('weekday')} ${date} ${of('hour')}:${of('minute')}${seconds} ${timeZone}`;
}
