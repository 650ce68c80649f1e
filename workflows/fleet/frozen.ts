/** Which clusters of a fleet a freeze keeps from beginning, and for how long (OPS-21). Pure. */
import type { RunFreeze } from '../../core/migration/freezes.ts';
import { holdsBack } from '../../core/migration/hold-table.ts';
import { isHeld } from '../shared/decisions.ts';
import { freezeEndMs, standingFreezes, type HoldQuestion } from '../shared/hold-check.ts';
import type { Candidate } from './parts/queue.ts';
import { noteFrozen } from './parts/waves.ts';
import {
  clustersAt,
  deadlineMsOf,
  hasSpentBudget,
  rollbackOf,
  waveNumber,
  wavesOf,
  type FleetState,
} from './state.ts';

export interface PassedOver {
  readonly candidate: Candidate;
  readonly freeze: RunFreeze;
}

/** @returns a function that finds the standing freeze of the cluster at a position */
export function freezeFinder(
  state: FleetState,
  nowMs: number,
): (cluster: { readonly position: number }) => RunFreeze | undefined {
  const freezes = holdsBack('freeze', 'begin') ? standingFreezes(state, nowMs) : [];
  const standing = freezes.map((freeze) => ({
    freeze,
    covered: freeze.positions && new Set(freeze.positions),
  }));
  return ({ position }) => standing.find(({ covered }) => covered?.has(position) ?? true)?.freeze;
}

/** The clusters that are due to begin in the present wave, but are frozen. */
export function passedOver(state: FleetState, nowMs: number): PassedOver[] {
  if (state.freezes.known.length === 0) return [];
  const number = waveNumber(state);
  const wave = wavesOf(state)[number];
  const isDue = state.waves.approved > number && nowMs < deadlineMsOf(state);
  const isHalted = isHeld(state) || rollbackOf(state) !== null || hasSpentBudget(state);
  if (wave === undefined || !isDue || isHalted) return [];
  const freezeOf = freezeFinder(state, nowMs);
  return state.queue.candidates.flatMap((candidate) => {
    const freeze = candidate.position < wave.to ? freezeOf(candidate) : undefined;
    return freeze === undefined ? [] : { candidate, freeze };
  });
}

/** Whether only a lift or the end of a freeze lets some cluster begin or take its second step. */
function waitsForLift(state: FleetState, nowMs: number): boolean {
  if (state.freezes.known.length === 0) return false;
  const freezeOf = freezeFinder(state, nowMs);
  return [...state.queue.candidates, ...clustersAt(state, 'between-steps')].some(freezeOf);
}

/**
 * Records which freezes delay the current wave, and forgets those that no longer do. Call this
 * function before each decision of the loop.
 */
export function noteFrozenWave(state: FleetState, nowMs: number): void {
  // A run that has continued as new reads its candidates again.
  if (state.queue.candidates.length === 0 && state.queue.nextPage !== null) return;
  const wave = waveNumber(state);
  const before = state.waves.frozen.wave === wave ? state.waves.frozen.sinceMs : {};
  const ids = new Set(passedOver(state, nowMs).map(({ freeze }) => freeze.id));
  const isReading = (state.queue.nextPage ?? Infinity) < (wavesOf(state)[wave]?.to ?? 0);
  const unread = standingFreezes(state, nowMs).filter(({ id }) => id in before);
  for (const { id } of isReading && !isHeld(state) ? unread : []) ids.add(id);
  const sinceMs = Object.fromEntries([...ids].map((id) => [id, before[id] ?? nowMs]));
  noteFrozen(state, { wave, sinceMs });
}

/** When the clusters that wait for this freeze are skipped (ROLL-7); Infinity if they are not. */
export function skipFrozenMs({ request, waves }: FleetState, id: string): number {
  const { frozen: frozenWave } = waves;
  const patienceMs = (request.policy.skipBlockedAfterSeconds ?? Infinity) * 1000;
  return (frozenWave.sinceMs[id] ?? Infinity) + patienceMs;
}

/** The times at which a known freeze ends, or its clusters are skipped. */
export function freezeTimes(state: FleetState): number[] {
  return state.freezes.known.flatMap((one) => [
    freezeEndMs(state, one),
    skipFrozenMs(state, one.id),
  ]);
}

/**
 * Before a fleet gives a cluster a slot, it asks the store which clusters are frozen. Each cluster
 * asks again before it touches a member, so the fleet's question only keeps frozen clusters from
 * occupying slots.
 */
export function holdQuestion(state: FleetState): HoldQuestion {
  const { rolloutId: id, snapshot } = state.request;
  return {
    request: () => ({ id, freezesOf: { snapshot } }),
    isFrozen: () => waitsForLift(state, Date.now()),
    // One request covers all clusters that have not begun, so a fleet can afford to poll often.
    longestPollMs: 60_000,
  };
}
