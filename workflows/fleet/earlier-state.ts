/** Converts the state that a fleet's workflow of an earlier release has handed over. Pure. */
import { presentStoring, type EarlierStoring } from '../shared/stored-run.ts';
import type { Opening, PackedFleet } from './state.ts';

export type HandedOver = PackedFleet | SecondPackedFleet | FirstPackedFleet;

/** The state of 0.12.0. Each flag but the last switches a set of rules off. */
interface SecondPackedFleet extends Omit<PackedFleet, 'version' | 'ruleSets'> {
  readonly version: 2;
  readonly keeping?: EarlierStoring;
  readonly earlier?: PackedFleet['stored'];
  readonly hasOldRules?: boolean;
  readonly hasSecondRules?: boolean;
  readonly overlooksLostClusters?: boolean;
  readonly finalizesOverBudget?: boolean;
  readonly countsLaterSkips?: boolean;
  readonly hidesWaits?: boolean;
  readonly failsLostRollback?: boolean;
  readonly isUnattended?: boolean;
}

/** Before 0.12.0. */
interface FirstPackedFleet extends Omit<SecondPackedFleet, 'version' | 'opening'> {
  readonly version: 1;
  readonly isOpened: boolean;
  readonly isResumed: boolean;
  readonly adoptFrom: number | null;
  readonly settledMs: number;
  /** Absent in releases that did not search for lost clusters. */
  readonly lostFrom?: number | null;
}

export function presentFleetState(given: HandedOver): PackedFleet {
  if (given.version === 3) return given;
  return fromSecond(given.version === 1 ? fromFirst(given) : given);
}

function fromSecond({ keeping, earlier, isUnattended, ...given }: SecondPackedFleet): PackedFleet {
  const { hasOldRules, hasSecondRules, overlooksLostClusters, ...rest } = given;
  const { finalizesOverBudget, countsLaterSkips, hidesWaits, failsLostRollback, ...same } = rest;
  const ruleSets = {
    '0.3.0': !hasOldRules,
    '0.4.0': !hasSecondRules,
    '0.6.0': !overlooksLostClusters,
    '0.8.0': !finalizesOverBudget,
    '0.9.0': !countsLaterSkips,
    '0.10.0': !hidesWaits,
    '0.10.0 b': !failsLostRollback,
    '0.12.0': isUnattended === true,
  };
  const stored = earlier && { stored: earlier };
  return { ...same, version: 3, ruleSets, ...presentStoring(keeping), ...stored };
}

function fromFirst(given: FirstPackedFleet): SecondPackedFleet {
  const { isOpened, isResumed, adoptFrom, settledMs, lostFrom = 0, ...kept } = given;
  let opening: Opening;
  if (!isOpened) opening = { is: 'unopened' };
  else if (adoptFrom !== null) opening = { is: 'adopting', from: adoptFrom };
  else opening = isResumed ? { is: 'adopted', settledMs, lostFrom } : { is: 'fresh' };
  return { ...kept, version: 2, opening };
}
