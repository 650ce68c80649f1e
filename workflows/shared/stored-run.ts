/**
 * How a rollout outlives its workflow (OPS-16). A new workflow first reads what the control store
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
export interface Storing {
  /**
   * `reading`: the store has not answered. `read`: it has answered, but this workflow has not
   * written to it yet.
   */
  stage: 'reading' | 'read' | 'stored';
  /** The version that was sent last. */
  version: number;
  /** The run was restored as paused or stopped, so its children may still be paused. */
  wasHeld?: boolean;
  /** When the run's first workflow began. */
  firstStartedMs?: number | undefined;
}

/** {@link Storing} as 0.12.0 stored it. */
export interface EarlierStoring extends Omit<Storing, 'stage'> {
  readonly stage: 'recalling' | 'recalled' | 'kept';
}

export function presentStoring(given: EarlierStoring | undefined): Pick<Stored, 'storing'> {
  const stages = { recalling: 'reading', recalled: 'read', kept: 'stored' } as const;
  return given === undefined ? {} : { storing: { ...given, stage: stages[given.stage] } };
}

export interface Stored {
  /** Absent while a history of a release before 0.12.0 is replayed. */
  storing?: Storing;
  readonly log: LogState<unknown>;
}

/** A store that has refused the run is asked again after this time. */
const refusedMs = 30_000;

/** An accepted request is answered after this time, even if the store is down. */
const answerMs = 2_000;

export function beginReading(state: Stored): void {
  if (rules.remembersRuns()) state.storing = { stage: 'reading', version: 0 };
}

export function noteRead({ storing }: Stored, answer: Omit<Storing, 'stage'>): void {
  if (storing !== undefined) Object.assign(storing, answer, { stage: 'read' });
}

/** A run that an earlier release began has nothing to read. Call it before each decision. */
export function beginStoring(state: Stored): void {
  if (rules.remembersRuns()) state.storing ??= { stage: 'stored', version: 0 };
}

export function wasStored({ storing }: Stored): boolean {
  return storing === undefined || storing.stage === 'stored';
}

/**
 * Whether the run has accepted this request. Only unwritten audit lines are searched, so the result
 * is reliable only until the store has answered.
 */
export function wasRequested({ log }: Stored, action: string): boolean {
  return log.lines.some(({ entry }) => entry.action === action);
}

/**
 * Runs alongside a workflow until it ends.
 * @param stored returns null to remove the run from the store, and undefined to leave it as it is
 * @returns whether the store has the present decisions
 */
export function keepStored(
  state: Stored,
  stored: () => { readonly id: string; readonly run: KeptRun | null } | undefined,
): () => boolean {
  const present = () => (state.storing?.stage === 'reading' ? undefined : stored());
  let isSent = (): boolean => true;
  // A cancelled rollout still stores what it decides.
  void CancellationScope.nonCancellable(async () => {
    isSent = keepSent({
      value: () => (state.storing === undefined ? null : (JSON.stringify(present()) ?? null)),
      send: async () => {
        const [{ storing }, given] = [state, present()];
        if (storing === undefined || given === undefined) return;
        storing.version = Math.max(storing.version + 1, Date.now());
        const request = { subject: workflowInfo().workflowId, version: storing.version, ...given };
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

/** Requests that are not stored, or whose effect is over before a workflow could be replaced. */
const unstored: readonly string[] = ['resume', 'continuePart', 'approve', 'complete', 'abandon'];

/** Delays the answer to a request that is already in force until the store has it too. */
export function untilRequestStored(
  state: Stored,
  name: string,
  isStored: () => boolean,
): Promise<unknown> | null {
  if (state.storing === undefined || state.log.problem !== null || unstored.includes(name))
    return null;
  return condition(() => state.log.lines.length === 0 && isStored(), answerMs);
}

/** Whether the run may close without cutting a request off. */
export function areAnswered({ storing }: Stored): boolean {
  return storing === undefined || allHandlersFinished();
}
