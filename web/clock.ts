/** The time, for what is shown as "for 3 min" or "20 s left". */
import { signal } from '@preact/signals';

import { durationText } from '../core/text/amount-text.ts';

/** A component that reads it is drawn again each second. */
export const now = signal(Date.now());

setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

/** Without seconds after the first minute, so that little flickers. */
export function roughText(ms: number): string {
  return durationText(ms < 60_000 ? Math.max(0, ms) : Math.floor(ms / 60_000) * 60_000);
}

/** In the browser's time zone; with the date unless it is today. */
export function timeText(iso: string | number, { seconds = false } = {}): string {
  const time = new Date(iso);
  const isToday = time.toDateString() === new Date().toDateString();
  return time.toLocaleString(undefined, {
    ...(!isToday && { day: 'numeric', month: 'short', year: 'numeric' }),
    hour: '2-digit',
    minute: '2-digit',
    ...(seconds && { second: '2-digit' }),
    hourCycle: 'h23',
  });
}

export const ownTimeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
