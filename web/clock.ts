/** The time, for what is shown as "for 3 min". */
import { signal } from '@preact/signals';

import { durationText } from '../core/text/amount-text.ts';

const now = signal(Date.now());

setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 5_000);

/** How long ago; of less than a minute no seconds, so that nothing flickers. */
export function sinceText(ms: number): string {
  const agoMs = Math.max(0, now.value - ms);
  if (agoMs < 60_000) return 'less than a minute';
  return agoMs < 3_600_000 ? `${Math.floor(agoMs / 60_000)} min` : durationText(agoMs);
}

export function timeText(iso: string | number): string {
  const time = new Date(iso);
  const isToday = time.toDateString() === new Date(now.value).toDateString();
  const clock = { hour: '2-digit', minute: '2-digit' } as const;
  const date = { day: 'numeric', month: 'short', year: 'numeric' } as const;
  return time.toLocaleString(undefined, isToday ? clock : { ...date, ...clock });
}
