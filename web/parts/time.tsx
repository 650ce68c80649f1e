/** Moments and durations. Each is a component, so that the clock redraws nothing else. */
import { zonedText } from '../../core/text/zoned-time.ts';
import { now, ownTimeZone, roughText, timeText } from '../clock.ts';

export function Time({ at, seconds = false }: { at: string | number; seconds?: boolean }) {
  const iso = new Date(at).toISOString();
  return (
    <time dateTime={iso} title={zonedText(iso, ownTimeZone)}>
      {timeText(at, { seconds })}
    </time>
  );
}

export function Since({ ms }: { readonly ms: number }) {
  return <>for {roughText(now.value - ms)}</>;
}

export function SoakLeft({ endsMs }: { readonly endsMs: number }) {
  const leftMs = endsMs - now.value;
  return <>{leftMs > 0 ? `${roughText(leftMs)} left in the soak` : 'The soak time is over'}</>;
}
