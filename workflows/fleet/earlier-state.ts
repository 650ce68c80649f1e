/** Converts the state that a fleet's workflow of an earlier release has handed over. Pure. */
import type { Opening, PackedFleet } from './state.ts';

/** Before 0.12.0. */
export interface FirstPackedFleet extends Omit<PackedFleet, 'version' | 'opening'> {
  readonly version: 1;
  readonly isOpened: boolean;
  readonly isResumed: boolean;
  readonly adoptFrom: number | null;
  readonly settledMs: number;
  /** Absent before that search. */
  readonly lostFrom?: number | null;
}

export function presentFleetState(given: PackedFleet | FirstPackedFleet): PackedFleet {
  if (given.version !== 1) return given;
  const { isOpened, isResumed, adoptFrom, settledMs, lostFrom = 0, ...kept } = given;
  let opening: Opening;
  if (!isOpened) opening = { is: 'unopened' };
  else if (adoptFrom !== null) opening = { is: 'adopting', from: adoptFrom };
  else opening = isResumed ? { is: 'adopted', settledMs, lostFrom } : { is: 'fresh' };
  return { ...kept, version: 2, opening };
}
