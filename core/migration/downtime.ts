/** How long a migration has kept its node stopped, from a timeline or a journal. Pure. */
import { phases, type Phase } from '../phases.ts';

export interface TimedPhase {
  readonly phase: Phase;
  readonly startedMs: number;
  readonly endedMs: number | null;
  readonly outcome: string | null;
}

export interface Downtime {
  /** The sum over each stop that a passed probe has ended; null if there is none. */
  readonly endedMs: number | null;
  /** When the stop began that no probe has ended yet. */
  readonly sinceMs: number | null;
}

/** @param before the downtime before the first of the steps */
export function downtimeOf(steps: readonly TimedPhase[], before?: Downtime): Downtime {
  let { sinceMs = null, endedMs: sum = null } = before ?? {};
  for (const { phase, startedMs, endedMs, outcome } of steps) {
    const { node } = phases[phase];
    if (node === 'stopping') sinceMs ??= startedMs;
    if (node !== 'started' || outcome !== 'done' || sinceMs === null || endedMs === null) continue;
    sum = (sum ?? 0) + endedMs - sinceMs;
    sinceMs = null;
  }
  return { endedMs: sum, sinceMs };
}
