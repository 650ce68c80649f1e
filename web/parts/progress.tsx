import { bytesText, durationText } from '../../core/text/amount-text.ts';
import type { Schemas } from '../api.ts';

/** Of the copy or comparison under way: how far it is, how fast, and how long it will take. */
export function Progress({ progress }: { readonly progress: Schemas['Migration']['progress'] }) {
  if (progress === null || progress.bytesTotal === 0) return null;
  const { bytesDone, bytesTotal, bytesPerSecond, paused, phase } = progress;
  const percent = Math.min(100, Math.floor((bytesDone * 100) / bytesTotal));
  const leftMs = (Math.max(0, bytesTotal - bytesDone) / Math.max(1, bytesPerSecond)) * 1000;
  const pace = paused
    ? 'paused'
    : `${bytesText(bytesPerSecond)}/s${bytesPerSecond > 0 ? `, ${durationText(leftMs)} left` : ''}`;
  return (
    <p class="progress">
      <progress max="100" value={percent} aria-label={`Progress of ${phase}`} />
      {percent} % of {bytesText(bytesTotal)} <small>{pace}</small>
    </p>
  );
}
