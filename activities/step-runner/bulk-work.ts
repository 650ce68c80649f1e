/** Runs bulk work that obeys `control.json` and reports its progress. */
import { readLocalPause } from '../../storage/binding/migration/local-pause.ts';
import { withPace } from '../../storage/binding/record/control-file.ts';
import type { RateLimit } from '../../storage/image/rate-limit.ts';
import type { TransferOptions, TransferProgress } from '../../storage/image/state-stream.ts';
import type { Step } from './step.ts';

/** How often progress is reported. */
const reportMs = 250;

/** The workflow waits for the step, so only the heartbeat can tell a status of a local pause. */
const localPauseMs = 2_000;

/**
 * The rate is averaged over this time, because slow work moves in pieces that are seconds apart.
 */
const rateWindowMs = 5_000;

interface Sample {
  readonly atMs: number;
  readonly bytesDone: number;
}

/** For a step that makes several passes of the same size. */
export type Pass = readonly [done: number, of: number];

export interface BulkTotals {
  readonly pass?: Pass;
  /** An estimate; 0 if there is none, as when the storage host moves the data. */
  bytesTotal: number;
}

/**
 * Runs `work` with options that pace, report and abort it.
 * @throws what `work` throws; the abort reason once the attempt is cancelled
 */
export async function underControl<T>(
  step: Step,
  totals: BulkTotals,
  work: (options: TransferOptions) => Promise<T>,
): Promise<T> {
  let progress: TransferProgress | null = null;
  let isPausedLocally = false;
  const recent: Sample[] = [];
  const passed = new PassedBytes();
  const { files } = step.context;
  return withPace(files, step.store.directory, async (pace) => {
    const report = () => {
      const { paused } = pace;
      const bytesDone = passed.of(progress?.bytesDone ?? 0, pace.rateLimit);
      const bytesPerSecond = rateOf(recent, bytesDone);
      const { entriesDone = 0, entriesTotal = 0 } = progress ?? {};
      const { bytesTotal, pass: [done, passes] = [0, 1] } = totals;
      step.attempt.heartbeat({
        phase: step.phase,
        entriesDone: done * entriesTotal + entriesDone,
        entriesTotal: passes * entriesTotal,
        bytesDone: done * bytesTotal + bytesDone,
        bytesTotal: passes * bytesTotal,
        bytesPerSecond: paused ? 0 : bytesPerSecond,
        paused,
        ...(isPausedLocally && { isPausedLocally }),
      });
    };
    report();
    const timer = setInterval(report, reportMs);
    const look = setInterval(() => {
      void readLocalPause(step.store, step.guard.record).then(
        (pause) => (isPausedLocally = pause !== null),
      );
    }, localPauseMs);
    try {
      return await work({
        rateLimit: pace.rateLimit,
        signal: step.attempt.signal,
        onProgress: (now) => {
          progress = now;
        },
      });
    } finally {
      clearInterval(timer);
      clearInterval(look);
    }
  });
}

/** The same step, for work whose progress fills `bytes` of the step's `total`, from `start` on. */
export function partOf(
  step: Step,
  { start, bytes, total }: Readonly<Record<'start' | 'bytes' | 'total', number>>,
): Step {
  let share = 0;
  const heartbeat: Step['attempt']['heartbeat'] = (progress) => {
    share = Math.max(share, Math.min(1, progress.bytesDone / Math.max(1, progress.bytesTotal)));
    const bytesDone = start + Math.round(share * bytes);
    step.attempt.heartbeat({ ...progress, bytesDone, bytesTotal: total });
  };
  return { ...step, attempt: { ...step.attempt, heartbeat } };
}

/**
 * Under a throttle, a piece is moved at once and the wait follows. These are the moved bytes whose
 * wait has elapsed. The remaining time is computed from them.
 */
class PassedBytes {
  #bytes = 0;
  #atMs = performance.now();

  of(moved: number, { bytesPerSecond }: RateLimit): number {
    const now = performance.now();
    const allowed =
      bytesPerSecond === null
        ? Infinity
        : this.#bytes + Math.ceil((bytesPerSecond * (now - this.#atMs)) / 1000);
    this.#atMs = now;
    this.#bytes = Math.min(moved, allowed);
    return this.#bytes;
  }
}

/** Bytes per second since the oldest sample of the window; adds a sample, drops those before it. */
function rateOf(recent: Sample[], bytesDone: number): number {
  const now = { atMs: performance.now(), bytesDone };
  recent.push(now);
  while ((recent[1]?.atMs ?? now.atMs) < now.atMs - rateWindowMs) recent.shift();
  const [oldest = now] = recent;
  const elapsedMs = Math.max(1, now.atMs - oldest.atMs);
  return Math.round(((bytesDone - oldest.bytesDone) * 1000) / elapsedMs);
}
