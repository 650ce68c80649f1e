/**
 * How a rollout outlives its workflow (OPS-16). A new workflow first recalls what the control store
 * has for its id, and then keeps the store informed of its own decisions. Until both have happened
 * once, it writes no audit line, so nothing moves forward and no resume takes effect.
 */
import {
  allHandlersFinished,
  CancellationScope,
  condition,
  sleep,
  workflowInfo,
} from '@temporalio/workflow';

import type { KeptRun } from '../../schemas/kept-run.ts';
import type { LogState } from './audit-log.ts';
import { rules } from './rules.ts';
import { keepSent } from './send-latest-value.ts';
import { storeCalls } from './store-calls.ts';

/** The part of a rollout's state that concerns the store. */
export interface Keeping {
  /** `recalling`: the store has not answered. `recalled`: it lacks this run. */
  stage: 'recalling' | 'recalled' | 'kept';
  /** The version that was sent last. */
  version: number;
  /** The run has come back paused or stopped, and its children may be too. */
  wasHeld?: true;
}

export interface Kept {
  /** Absent while a history of a release before 0.12.0 is replayed. */
  keeping?: Keeping;
  readonly log: LogState<unknown>;
}

/** A store that has refused the run is asked again after this time. */
const refusedMs = 30_000;

/** An accepted request is answered after this time, even if the store is down. */
const answerMs = 2_000;

export function beginRecall(state: Kept): void {
  if (rules.remembersRuns()) state.keeping = { stage: 'recalling', version: 0 };
}

/** A run that an earlier release began has nothing to recall. Call it before each decision. */
export function beginKeeping(state: Kept): void {
  if (rules.remembersRuns()) state.keeping ??= { stage: 'kept', version: 0 };
}

export function isKept({ keeping }: Kept): boolean {
  return keeping === undefined || keeping.stage === 'kept';
}

/** Whether the run has accepted this request. It is exact only while the run recalls. */
export function wasRequested({ log }: Kept, action: string): boolean {
  return log.lines.some(({ entry }) => entry.action === action);
}

/**
 * Runs alongside a workflow until it ends.
 * @param kept returns null to remove the run from the store, and undefined to leave it as it is
 * @returns whether the store has the present decisions
 */
export function keepStored(
  state: Kept,
  kept: () => { readonly id: string; readonly run: KeptRun | null } | undefined,
): () => boolean {
  const present = () => (state.keeping?.stage === 'recalling' ? undefined : kept());
  let isSent = (): boolean => true;
  // A cancelled rollout still stores what it decides.
  void CancellationScope.nonCancellable(async () => {
    isSent = keepSent({
      value: () => (state.keeping === undefined ? null : (JSON.stringify(present()) ?? null)),
      send: async () => {
        const [{ keeping }, given] = [state, present()];
        if (keeping === undefined || given === undefined) return;
        keeping.version = Math.max(keeping.version + 1, Date.now());
        const request = { subject: workflowInfo().workflowId, version: keeping.version, ...given };
        const hasPassed = () =>
          storeCalls()
            .keepRun(request)
            .then(
              () => true,
              () => false,
            );
        while (!(await hasPassed())) await sleep(refusedMs);
        keeping.stage = 'kept';
      },
    });
  });
  return () => isSent();
}

/** These are over, or not remembered, by the time a workflow could be replaced. */
const unkept: readonly string[] = ['resume', 'approve', 'complete', 'abandon'];

/** Delays the answer to a decision that is already in force, so that an accepted one is stored. */
export function untilKept(
  state: Kept,
  name: string,
  isStored: () => boolean,
): Promise<unknown> | null {
  if (state.keeping === undefined || state.log.problem !== null || unkept.includes(name))
    return null;
  return condition(() => state.log.lines.length === 0 && isStored(), answerMs);
}

/** Whether the run may close without cutting a request off. */
export function areAnswered({ keeping }: Kept): boolean {
  return keeping === undefined || allHandlersFinished();
}
