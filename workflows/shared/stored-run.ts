/**
 * How a run outlives its workflow (OPS-16). A new workflow first reads what the control store has
 * for its id, and then keeps the store informed of its own decisions. Until both have happened
 * once, a rollout writes no audit line, so nothing moves forward and no resume takes effect. A
 * restored store fetches the last write again, by a query (worker/control/refill-store.ts).
 */
import {
  CancellationScope,
  condition,
  defineQuery,
  setHandler,
  sleep,
  workflowInfo,
} from '@temporalio/workflow';

import type { Ledger } from '../../core/decisions/ledger.ts';
import { storedRunQuery } from '../../core/temporal/stored-run-query.ts';
import type { InFlight } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptRun } from '../../schemas/checkpoint/kept-run.ts';
import type { LogState } from './audit-log.ts';
import { keepSent } from './send-latest-value.ts';
import { storeCalls } from './store-calls.ts';

/** The part of a rollout's state that concerns the store. */
export interface Storing {
  /**
   * `reading`: the store has not answered. `read`: the store has answered, but this workflow has
   * not written to the store yet.
   */
  stage: 'reading' | 'read' | 'stored';
  /** The workflow began with a complete checkpoint, so the store's copy cannot be newer. */
  isRestored?: true;
  /** The version that was sent last. */
  version: number;
  /** When the run's first workflow began. */
  firstStartedMs?: number | undefined;
}

export interface Stored {
  readonly storing: Storing;
}

export interface StoredRun<Run = KeptRun> {
  readonly id: string;
  /** Null removes the run from the store. */
  readonly run: Run | null;
  /** The decisions to add to those that the store has. */
  readonly decisions: Ledger;
}

/** A store that has refused the run is asked again after this time. */
const refusedMs = 30_000;

/** An accepted request is answered after this time, even if the store is down. */
const answerMs = 5_000;

export function noteRead({ storing }: Stored, answer: Omit<Storing, 'stage'>): void {
  Object.assign(storing, answer, { stage: 'read' });
}

/** Whether the store may know more about the run than this workflow does. */
export function needsStore({ storing }: Stored): boolean {
  return storing.stage === 'reading' && storing.isRestored !== true;
}

export function noteRestored({ storing }: Stored, checkpoint: InFlight): void {
  if (!checkpoint.needsStore) storing.isRestored = true;
}

export function wasStored({ storing }: Stored): boolean {
  return storing.stage === 'stored';
}

/**
 * Whether the run has accepted this request. Only unwritten audit lines are searched, so the result
 * is reliable only until the store has answered.
 */
export function wasRequested(
  { log }: { readonly log: LogState<unknown> },
  action: string,
): boolean {
  return log.lines.some(({ entry }) => entry.action === action);
}

/**
 * Writes each change of the run to the store, until the workflow ends.
 * @param stored returns undefined to leave the store as it is
 * @returns a function that tells whether the store has the current decisions
 */
export function keepStored(state: Stored, stored: () => StoredRun | undefined): () => boolean {
  const present = () => (state.storing.stage === 'reading' ? undefined : stored());
  const subject = workflowInfo().workflowId;
  const writeOf = (given: StoredRun) => ({ subject, version: state.storing.version, ...given });
  setHandler(defineQuery(storedRunQuery), () => {
    const given = present();
    return given === undefined ? null : writeOf(given);
  });
  let isSent = (): boolean => true;
  // A cancelled rollout still stores what it decides.
  void CancellationScope.nonCancellable(async () => {
    isSent = keepSent({
      value: () => JSON.stringify(present()) ?? null,
      send: async () => {
        const [{ storing }, given] = [state, present()];
        if (given === undefined) return;
        storing.version = Math.max(storing.version + 1, Date.now());
        const request = writeOf(given);
        const hasPassed = () =>
          storeCalls()
            .keepRun(request)
            .then(
              () => true,
              () => false,
            );
        while (!(await hasPassed())) await sleep(refusedMs);
        storing.stage = 'stored';
      },
    });
  });
  return () => isSent();
}

/**
 * Delays the answer to a request until its audit line and its effect are in the store.
 * @returns whether both are stored
 */
export function untilDurable(log: LogState<unknown>, isStored: () => boolean): Promise<boolean> {
  const isDurable = (): boolean => log.lines.length === 0 && isStored();
  return log.problem !== null ? Promise.resolve(isDurable()) : condition(isDurable, answerMs);
}
