/** Has its own file, so that clients that only import the interface do not load the store. */
import { openRollouts } from '../../control/runs/open-rollouts.ts';
import { recallRun } from '../../control/runs/recall-run.ts';
import { keepHold, storeDecisions } from '../../control/runs/stored-decisions.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { StoreReader } from '../temporal/temporal-sources.ts';

export function storeReader(store: ControlStore): StoreReader {
  return {
    recall: (request) => recallRun(store, request),
    openRollouts: () => openRollouts(store),
    keepHold: (request) => keepHold(store, request),
    keepDecisions: (run, decisions) => storeDecisions(store, run, decisions),
  };
}
