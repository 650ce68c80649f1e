/** Applies a machine's responses to a migration's state. Pure. */
import type {
  BindingView,
  Marked,
  RequestedControl,
  StepAnswer,
} from '../../activities/contract.ts';
import { errorRegistry } from '../../core/error-registry.ts';
import { replicaText } from '../../core/ids.ts';
import { isFailedStart } from '../../core/migration/failure-consequences.ts';
import { safeguardsOf } from '../../core/migration/safeguards.ts';
import { commonFactsOf, factsOf } from '../../core/migration/step-facts.ts';
import { mayServe, type Phase } from '../../core/phases.ts';
import type { MigrationOutcome } from '../messages.ts';
import type { Failure } from '../shared/failures.ts';
import { passIfServing, restoreControl } from './decisions.ts';
import { foundRecord } from './ownership.ts';
import { decide, decideFirst, expireApproval, withdraw } from './parts/decided.ts';
import { noteBeginning, noteEnd, noteRecordedReason, noteResult } from './parts/steps.ts';
import {
  askAfter,
  forgetHolders,
  forgetQuestion,
  noteProblem,
  noteTurn,
  type Problem,
} from './parts/trouble.ts';
import { noteWatched } from './soak-time.ts';
import {
  canGoForward,
  canRollBack,
  isSoaking,
  modeOf,
  phaseOf,
  SoakState,
  type ReplicaState,
} from './state.ts';

/**
 * If a check finds open files, the node is stopped and checked again. After this many checks, an
 * operator is asked.
 */
const checksBeforeAsking = 3;

/** The limit is low, because each copy that differs from its source is kept on the disk. */
const copiesBeforeAsking = 2;

/**
 * How often a proof or mirror is made again, or a rollback decides again, before an operator is
 * asked.
 */
const mirrorsBeforeAsking = 5;

/** How far a machine's clock may be from the server's. */
const clockSlackMs = 10_000;

/** The delay between attempts to reach a storage host, which grows the longer it has been down. */
const retryAwayMs = 10_000;
const longestRetryMs = 60_000;

/** Stores the machine's current record, and begins the soak if the record has reached it. */
export function takeView(state: ReplicaState, view: BindingView, nowMs: number): void {
  // The record of a migration that has ended no longer has its mode.
  const mode = view.phase === 'ended' ? state.view?.mode : undefined;
  state.view = mode === undefined ? view : { ...view, mode };
  state.machine.step = Math.max(state.machine.step, view.step);
  passIfServing(state);
  if (view.phase !== 'ended') noteRecordedReason(state, view.rollbackReason);
  if (isSoaking(state) && state.trouble.suspended !== undefined) {
    const { rollback, problem } = state.trouble.suspended;
    const reason = `the rollback failed, so the node runs on the target again: ${problem.reason}`;
    decide(state, 'rollback', rollback);
    noteProblem(state, { ...problem, reason });
  }
  if (!isSoaking(state) || state.soak.startedMs !== null) return;
  state.soak.startedMs = nowMs;
  noteBeginning(state, 'soak', nowMs);
}

/** Notes that the migration owns the replica, and keeps an earlier run's pause and throttle. */
export function afterOwn(
  state: ReplicaState,
  {
    view,
    control,
    lastSeen,
  }: Marked & { readonly view: BindingView; readonly control: RequestedControl | null },
  nowMs: number,
): void {
  const { machine } = state;
  const isFirst = state.view === null;
  const wasReverted = state.reversion !== undefined;
  machine.ownership = { is: 'owned' };
  delete state.reversion;
  state.lastSeen = lastSeen;
  state.stage = 'running';
  takeView(state, view, nowMs);
  if (isFirst && isSoaking(state) && !wasReverted) state.soak.isCountedAnew = true;
  if (wasReverted) delete state.earlier;
  // Drop a finalize that was requested before the phase was known, unless the replica is soaking
  // and was not reverted.
  if (isFirst && (!isSoaking(state) || wasReverted)) withdraw(state, 'complete');
  if (control !== null) restoreControl(state, control);
}

/** Notes the outcome that the machine reports. It is `abandoned` only after an adoption. */
export function afterEnd(state: ReplicaState, outcome: MigrationOutcome): void {
  const { view, machine } = state;
  state.outcome = outcome;
  const found = foundRecord(machine);
  if (outcome !== 'abandoned' || found === null) return;
  state.view = { ...found, phase: 'ended', mode: view?.mode ?? machine.mode };
  state.reason = 'an operator adopted the storage on its machine; the journal says who and why';
}

export function afterStep(state: ReplicaState, answer: StepAnswer, nowMs: number): void {
  const { follower } = answer;
  if (follower === undefined) return afterResult(state, answer, nowMs);
  // The machine's clock measured the step's duration, and that clock may have been adjusted during
  // the step.
  const sinceMs = state.steps.timeline.at(-1)?.startedMs ?? nowMs;
  const beganMs = Math.max(sinceMs, nowMs - follower.tookMs);
  afterResult(state, answer, beganMs);
  noteBeginning(state, follower.result.did, beganMs);
  afterResult(state, { ...answer, result: follower.result }, nowMs);
}

function afterResult(
  state: ReplicaState,
  { result, view, lastSeen }: StepAnswer,
  nowMs: number,
): void {
  state.lastSeen = lastSeen ?? state.lastSeen;
  noteEnd(state, { phase: result.did, outcome: result.outcome }, nowMs);
  takeView(state, view, nowMs);
  noteResult(state, result);
  const { did, outcome, next } = result;
  forgetQuestion(state);
  const { reason = '' } = commonFactsOf(result);
  if (did === 'soak-validate') {
    afterComparison(state, outcome === 'done' ? null : reason, nowMs);
    if (outcome !== 'different') return;
    const remedy = 'roll back (into a new instance), or finalize to stay on the target';
    noteProblem(state, { kind: 'failed', reason: state.soak.problem ?? reason, remedy });
  } else if (outcome === 'held') {
    askAfter(state, 'held', checksBeforeAsking, {
      kind: 'held',
      reason: `processes still hold files of the replica: ${factsOf(result, 'look', 'rollback-look')?.holders ?? ''}`,
      remedy: 'stop them, then resume',
    });
  } else if (outcome === 'different' && next === 'copy' && isOfCopy(did)) {
    askAfter(state, 'copied', copiesBeforeAsking, {
      kind: 'failed',
      reason: `${copiesBeforeAsking} copies differed from their source: ${reason}`,
      remedy: 'check the machine and its disks, then resume to copy again',
    });
  } else if (outcome === 'lost' || outcome === 'stale' || next === 'mirror') {
    askAfter(state, 'mirrored', mirrorsBeforeAsking, {
      kind: 'failed',
      reason: `the result was "${outcome}" ${mirrorsBeforeAsking} times: ${reason}`,
      remedy:
        view.mode === 'live'
          ? 'check the storage host and the mirror’s disk, then resume to retry'
          : 'check the machine and its disks, then resume to retry',
    });
  } else if (did === 'look' || did === 'rollback-look') forgetHolders(state);
}

/**
 * Whether a difference in this phase means a bad copy. In the two digest phases, it only means that
 * the target was written to.
 */
function isOfCopy(did: Phase): boolean {
  return did !== 'rollback-digest' && did !== 'forward-digest';
}

/** Notes a comparison in the soak. @param reason null if both instances are equal */
function afterComparison(state: ReplicaState, reason: string | null, nowMs: number): void {
  const { soak } = state;
  noteWatched(state, nowMs);
  soak.validatedMs = nowMs;
  soak.problem = reason === null ? null : `the comparison with the source failed: ${reason}`;
}

/**
 * Restarts the soak after a cancelled rollback. Requests about the previous soak expire.
 */
export function afterRollbackCancelled(state: ReplicaState): void {
  withdraw(state, 'forward', 'rollback', 'complete');
  state.soak = new SoakState();
}

/** Stops probes and rollbacks after a repair by hand, until the operator resumes (AVAIL-4). */
export function afterRepairFound(state: ReplicaState, reason: string): void {
  const { remedy } = errorRegistry['replica.changed-by-hand'];
  state.soak.failures = 0;
  noteProblem(state, { kind: 'failed', reason, remedy, code: 'replica.changed-by-hand' }, []);
}

/** Counts failed probes, and rolls back at the limit. @param failure null if the probe passed */
export function afterProbe(state: ReplicaState, failure: string | null): void {
  const { soak, input } = state;
  soak.problem = failure;
  soak.failures = failure === null ? 0 : soak.failures + 1;
  const limit = input.policy.probeFailures;
  if (limit === null || soak.failures < limit) return;
  const reason = `the probe failed ${soak.failures} times in the soak: ${failure}`;
  decideFirst(state, 'rollback', { by: 'quorumshift', reason });
}

/**
 * Waits for an agent or storage host that does not respond, whatever the call was.
 * @returns whether the failure was such a missing response
 */
export function afterSilence(
  { machine, waiting }: ReplicaState,
  { kind }: Failure,
  nowMs: number,
): boolean {
  const awayMs = waiting?.kind === 'host-unreachable' ? nowMs - waiting.sinceMs : 0;
  const retryMs = Math.min(longestRetryMs, Math.max(retryAwayMs, awayMs / 2));
  if (kind === 'agent-away') machine.away = { what: 'agent', retryAtMs: null };
  else if (kind !== 'host-away') return false;
  else machine.away = { what: 'storage host', retryAtMs: nowMs + retryMs };
  return true;
}

/**
 * Decides what follows a failed step or change of direction, once the record was read again.
 * @param isResumed an operator has resumed since the step began, so the step is retried
 */
export function afterFailure(
  state: ReplicaState,
  failure: Failure,
  {
    isResumed,
    nowMs,
    isComparison = phaseOf(state) === 'soak-validate',
  }: { readonly isResumed: boolean; readonly isComparison?: boolean; readonly nowMs: number },
): void {
  const { kind, reason, choices = [] } = failure;
  if (kind === 'too-late') {
    const isAhead = (state.decided.approval?.untilMs ?? 0) - nowMs > clockSlackMs;
    expireApproval(state, isAhead ? 'the machine’s clock is ahead' : 'its window had ended');
  } else if (isComparison) afterComparison(state, reason, nowMs);
  else if (isResumed) return;
  else if (isFailedProbe(state, failure)) afterProbe(state, reason);
  else if (!turnToRestart(state, failure)) {
    const isUnrecorded = isSoaking(state) || (state.trouble.hasTurned && canRollBack(state));
    const isYielding = failure.forbidsStart && isUnrecorded;
    // A manual repair triggered this automatic rollback. Drop it, so that a resume does not roll
    // back. An operator can still request a rollback.
    if (isYielding && state.decided.rollback?.by === 'quorumshift') {
      withdraw(state, 'rollback');
      state.soak.failures = 0;
    }
    const before =
      state.trouble.suspended &&
      `${state.trouble.suspended.problem.reason}. Its restart failed too: `;
    if (before !== undefined) withdraw(state, 'forward');
    const said = { reason: (before ?? '') + reason, remedy: orRollBack(state, failure) };
    noteProblem(state, { ...problemOf(failure), ...said }, choices);
  }
}

/**
 * Whether an automatic finalize found the node unhealthy. The soak then continues with its probes.
 */
function isFailedProbe({ decided }: ReplicaState, { code }: Failure): boolean {
  const { complete } = decided;
  return code === 'finalize.node-unhealthy' && complete === null;
}

/**
 * Changes direction after a refused step, which must not leave the node down (AVAIL-3). A forward
 * migration then rolls back, and a rollback is suspended. That is safe because the steps of both
 * directions check the copy before they start a node.
 * @returns whether the direction has changed
 */
function turnToRestart(state: ReplicaState, failure: Failure): boolean {
  const { reason, forbidsStart } = failure;
  const phase = phaseOf(state);
  // After any other failure of a node that may serve, its rollout or an operator decides.
  const { undoFailedStart } = safeguardsOf(state.controls.site);
  const isUndone =
    undoFailedStart && state.decided.rollback === null && isFailedStart(phase, failure.code);
  const isDown = isUndone || !mayServe(modeOf(state), phase);
  const mayTurn = isDown && forbidsStart !== true && !state.trouble.hasTurned;
  if (!mayTurn) return false;
  const decision = { by: 'quorumshift', reason };
  if (state.decided.rollback === null && canRollBack(state)) decide(state, 'rollback', decision);
  else if (state.decided.forward === null && canGoForward(state)) {
    const rollback = state.decided.rollback ?? {
      ...decision,
      reason: state.steps.recordedReason ?? reason,
    };
    noteTurn(state, { rollback, problem: problemOf(failure) });
    decide(state, 'forward', decision);
  } else return false;
  noteTurn(state);
  return true;
}

export function problemOf({ reason, remedy, code, instead }: Failure): Problem {
  return {
    kind: 'failed',
    reason,
    remedy,
    code: code ?? 'unexpected',
    ...(instead && { instead }),
  };
}

/** Adds the alternatives for a replica that stays down until an operator decides. */
function orRollBack(state: ReplicaState, { remedy, instead }: Failure): string {
  if (state.decided.rollback !== null || !canRollBack(state)) return remedy;
  const name = replicaText(state.input.replica);
  if (instead === 'rollback')
    return `Keep those writes with "quorumshift rollback ${name}". Otherwise accept the offered loss.`;
  return `${remedy} Or roll back to the source with "quorumshift rollback ${name}".`;
}
