/** The progress of a copy or a comparison. It claims no total that is not known. */
import { bytesText, countText, durationText } from '../text/amount-text.ts';

export interface ReportedProgress {
  readonly entriesDone: number;
  readonly entriesTotal: number;
  readonly bytesDone: number;
  /** An estimate; 0 if there is none. */
  readonly bytesTotal: number;
  readonly bytesPerSecond: number;
  readonly paused: boolean;
}

export interface ProgressView {
  /** Of the bytes or, if their total is unknown, of the entries; null if neither is known. */
  readonly percent: number | null;
  /** Null while it is paused, and if the total is unknown. */
  readonly leftMs: number | null;
  readonly text: string;
}

export function progressView(progress: ReportedProgress): ProgressView {
  const { entriesDone, entriesTotal, bytesDone, bytesTotal, bytesPerSecond, paused } = progress;
  const pace = paused ? 'paused' : `${bytesText(bytesPerSecond)}/s`;
  // An estimate that has been passed was wrong.
  if (bytesTotal > 0 && bytesDone <= bytesTotal) {
    const percent = percentOf(bytesDone, bytesTotal);
    const isMoving = !paused && bytesPerSecond > 0;
    const leftMs = isMoving ? Math.round(((bytesTotal - bytesDone) * 1000) / bytesPerSecond) : null;
    const left = leftMs === null ? '' : `, ${durationText(leftMs)} left`;
    return { percent, leftMs, text: `${percent} % of ${bytesText(bytesTotal)}, ${pace}${left}` };
  }
  const moved = `${bytesText(bytesDone)} so far, ${pace}`;
  if (entriesTotal === 0) return { percent: null, leftMs: null, text: moved };
  const percent = percentOf(entriesDone, entriesTotal);
  const entries = countText(entriesTotal, 'entry', 'entries');
  return { percent, leftMs: null, text: `${percent} % of ${entries}, ${moved}` };
}

function percentOf(done: number, total: number): number {
  return Math.min(100, Math.floor((done * 100) / total));
}
