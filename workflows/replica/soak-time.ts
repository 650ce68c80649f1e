/**
 * Counts the time of a soak (CUT-25). Only time with probes counts, so the soak stands still while
 * the control plane is down or asleep, the agent is unreachable, or the migration is paused.
 *
 * Time is counted in intervals, each from one answered probe to the next. A whole interval does not
 * count if its next probe, or the soak's end, is noticed too late. Pure.
 */
import type { KeptProgress } from '../../schemas/checkpoint/kept-run.ts';
import { backdateSoak } from './parts/steps.ts';
import { isSoaking, type ReplicaState } from './state.ts';

/** A busy control plane may be this late, and a probe may take this long. */
const toleratedMs = 30_000;

/** The time at which the soak ends; Infinity while it stands still. */
export function soakEndsMs({ soak, input }: ReplicaState, nowMs: number): number {
  if (soak.isUnwatched === true) return Infinity;
  return (soak.startedMs ?? nowMs) + input.policy.soakSeconds * 1000 + (soak.unwatchedMs ?? 0);
}

/** Updates the counted time of the soak. Call this function before each decision of the loop. */
export function countSoak(state: ReplicaState, nowMs: number): void {
  const { soak } = state;
  const { probeEverySeconds, soakSeconds } = state.input.policy;
  if (!isSoaking(state) || soak.startedMs === null || soak.isOver === true) return;
  if (probeEverySeconds === null || soakSeconds === 0) return;
  const sinceMs = (soak.watchedMs ??= soak.startedMs);
  const endsMs = soakEndsMs(state, nowMs);
  const isOver = sinceMs >= endsMs || state.waiting?.kind === 'finalize';
  const isLate = nowMs > Math.min(sinceMs + probeEverySeconds * 1000, endsMs) + toleratedMs;
  if (soak.isUnwatched === true || (isLate && !isOver)) {
    soak.unwatchedMs = (soak.unwatchedMs ?? 0) + nowMs - sinceMs;
    Object.assign(soak, { watchedMs: nowMs, isUnwatched: true });
  } else if (nowMs >= endsMs) soak.isOver = true;
}

/**
 * Records that a probe was answered, whatever its result.
 * @param askedMs when the probe was sent
 */
export function noteProbed(state: ReplicaState, askedMs: number, nowMs: number): void {
  const { soak } = state;
  // The answer may have waited for a control plane that was asleep.
  const countedMs = soak.isUnwatched === true ? 0 : toleratedMs;
  const lostMs = nowMs - askedMs - countedMs;
  const isCounting = soak.watchedMs !== undefined && soak.isOver !== true;
  if (lostMs > 0 && isCounting) soak.unwatchedMs = (soak.unwatchedMs ?? 0) + lostMs;
  noteWatched(state, nowMs);
}

/** The time is stored in this many steps, because a write for each probe would load the store. */
const storedSteps = 20;

type CountedSoak = NonNullable<KeptProgress['soak']>;

/** The soak's counted time, for a checkpoint. Undefined unless the replica is soaking. */
export function countedSoak(state: ReplicaState): CountedSoak | undefined {
  const { startedMs, watchedMs, unwatchedMs = 0, isOver, isUnwatched } = state.soak;
  if (startedMs === null || !isSoaking(state)) return undefined;
  const wholeMs = state.input.policy.soakSeconds * 1000;
  if (isOver) return { startedMs, watchedMs: startedMs + wholeMs, unwatchedMs: 0 };
  const soak = { startedMs, watchedMs: watchedMs ?? startedMs, unwatchedMs };
  // While the soak stands still, `watchedMs` and `unwatchedMs` both grow with each decision, so
  // return values that stay constant.
  return isUnwatched
    ? { startedMs, watchedMs: startedMs + countedMsOf(soak), unwatchedMs: 0 }
    : soak;
}

export function countedMsOf({ startedMs, watchedMs, unwatchedMs }: CountedSoak): number {
  return watchedMs - startedMs - unwatchedMs;
}

/**
 * Rounds the counted time down to a twentieth of the soak's length, so that the stored value rarely
 * changes.
 */
export function roundedSoak({ input }: ReplicaState, soak: CountedSoak): CountedSoak {
  const [wholeMs, countedMs] = [input.policy.soakSeconds * 1000, countedMsOf(soak)];
  const stepMs = Math.max(1, Math.ceil(wholeMs / storedSteps));
  const storedMs = countedMs >= wholeMs ? wholeMs : Math.floor(countedMs / stepMs) * stepMs;
  return { startedMs: soak.startedMs, watchedMs: soak.startedMs + storedMs, unwatchedMs: 0 };
}

/** Adds the soak time that an earlier workflow has counted to the current workflow's soak. */
export function restoreSoak(state: ReplicaState, earlier: CountedSoak): void {
  const { soak, input } = state;
  const { startedMs, watchedMs, unwatchedMs } = earlier;
  if (soak.isCountedAnew !== true || soak.startedMs === null) return;
  const lostMs = unwatchedMs + Math.max(0, soak.startedMs - watchedMs);
  if (input.policy.probeEverySeconds !== null && input.policy.soakSeconds > 0) {
    soak.watchedMs ??= soak.startedMs;
    soak.unwatchedMs = (soak.unwatchedMs ?? 0) + lostMs;
  }
  soak.startedMs = startedMs;
  delete soak.isCountedAnew;
  backdateSoak(state, startedMs);
}

/**
 * Begins a new interval. The whole time of a comparison counts, although no probe runs during it.
 */
export function noteWatched({ soak }: ReplicaState, nowMs: number): void {
  if (soak.watchedMs !== undefined) soak.watchedMs = nowMs;
  delete soak.isUnwatched;
}
