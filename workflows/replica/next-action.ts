/**
 * Decides what a migration does next, and why it waits. The first rule that matches decides. Pure.
 * The workflow carries out the action and asks again.
 *
 * rule           applies when                          action              operators see
 * -------------  ------------------------------------  ------------------  ----------------
 * whileReverted  the machine went back in time         wait                a failure
 * dueAction      it has ended, or is abandoned         end                 the outcome
 * untilRepaired  a step has failed                     wait, repeat-start  a failure
 * whileAway      the agent or storage host is silent   wait-for-agent      host-unreachable
 * whileInDoubt   another agent has answered            roll-call           that wait
 * toOwn          the record does not name it yet       preflight, own      no phase yet
 * toTurn         a rollback is requested or cancelled  change-direction    the phase
 * toMove         core/phases.ts has a next step        step                the phase
 * toSoak         the replica runs on its target        probe, step         soak, finalize
 *
 * Nothing changes before `own`, which needs the locks of the Raft groups that lose a voter.
 *
 * The migration may wait for its machine, for its group (stop-rules.ts), for its rollout, for the
 * end of the soak or of a freeze, and for an operator: to approve, to resume, to finalize, or to
 * repair what has failed.
 */
import type { BindingView } from '../../activities/contract.ts';
import { alarmName } from '../../core/migration/host-alarms.ts';
import { defaultRescueSeconds } from '../../core/migration/rescue.ts';
import { soakWords } from '../../core/migration/sighting.ts';
import { decisionIn } from '../../core/migration/step-facts.ts';
import {
  isInTransition,
  isNodeDown,
  isStepPhase,
  mayServe,
  rollbackStart,
  type MigrationMode,
  type Phase,
  type StepPhase,
} from '../../core/phases.ts';
import { durationText } from '../../core/text/amount-text.ts';
import { lastEnd, waitFor, waitingSince } from '../shared/actions.ts';
import type { ReplicaAction } from './action.ts';
import { isPaused } from './decisions.ts';
import { unlessOutdated } from './earlier-agent.ts';
import { untilFinalizePassed, untilGatesPass, untilSoakPassed, whileGated } from './gates.ts';
import {
  heldActionOf,
  untilFreezesRead,
  whileFrozen,
  whileFrozenBefore,
  whilePaused,
} from './held.ts';
import type { ReadRecord } from './ownership.ts';
import type { Problem } from './parts/trouble.ts';
import { whileReverted } from './reversion.ts';
import { soakEndsMs } from './soak-time.ts';
import {
  isApproved,
  isAtRisk,
  isSoaking,
  modeOf,
  phaseOf,
  positionOf,
  requestedDirection,
  sightingOf,
  skipsHealthCheck,
  soakProblemOf,
  type ReplicaState,
} from './state.ts';
import { askAgainMs, sealCheckMs, untilLocked, untilSpared, untilUnsealed } from './stop-rules.ts';

export type { ReplicaAction, ReplicaActions } from './action.ts';

/** How often the workflow checks whether an operator's recovery has ended. */
const recoveryEveryMs = 10_000;

/** A preflight expires this long after its end. */
const preflightMs = 60_000;

export function nextAction(state: ReplicaState, nowMs: number): ReplicaAction {
  return unlessOutdated(state, dueAction(state, nowMs), nowMs);
}

function dueAction(state: ReplicaState, nowMs: number): ReplicaAction {
  if (state.outcome !== null) return { do: 'end', outcome: state.outcome };
  const reverted = whileReverted(state);
  if (reverted !== null) return reverted;
  const { view, machine } = state;
  const { problem } = state.trouble;
  const hasEnded = view !== null && positionOf(view).phase === 'ended';
  if (state.decided.abandon !== null && !hasEnded) return { do: 'end', outcome: 'abandoned' };
  if (problem !== null) return untilRepaired(state, problem, nowMs);
  const unreachable = whileAway(state, nowMs) ?? whileInDoubt(state, nowMs);
  if (unreachable !== null) return unreachable;
  const { ownership } = machine;
  if (ownership.is === 'read') return toOwn(state, ownership, nowMs);
  if (ownership.is !== 'owned' || view === null) return { do: 'read-record' };
  return machine.lostLease === view.lease ? { do: 'forget-record' } : toMove(state, view, nowMs);
}

function untilRepaired(state: ReplicaState, problem: Problem, nowMs: number): ReplicaAction {
  const { locks, waiting } = state;
  const { recordReadMs } = state.trouble;
  // A refused rollback has not touched the node, so other members need not wait for an operator.
  const isUntouched = isSoaking(state) || phaseOf(state) === 'rollback-stop';
  if (isUntouched && locks.held.length > 0) return { do: 'release-locks' };
  const sinceMs = waitingSince(waiting, problem, nowMs);
  const againMs = askAgainMs(Math.max(sinceMs, recordReadMs), sinceMs);
  if (nowMs >= againMs) return { do: 'find-adoption' };
  const startMs = isPaused(state) ? Infinity : (state.trouble.restart?.atMs ?? Infinity);
  return nowMs >= startMs ? { do: 'repeat-start' } : waitFor(problem, Math.min(againMs, startMs));
}

function whileAway({ machine, input }: ReplicaState, nowMs: number): ReplicaAction | null {
  const { away } = machine;
  if (away === null || (away.retryAtMs !== null && nowMs >= away.retryAtMs)) return null;
  const waiting = {
    kind: 'host-unreachable',
    reason: `the ${away.what} of machine ${input.host} does not answer`,
    remedy: `start the ${away.what} there; abandon if the machine is lost`,
  } as const;
  return away.retryAtMs === null
    ? { do: 'wait-for-agent', waiting }
    : waitFor(waiting, away.retryAtMs);
}

function whileInDoubt({ machine: { doubt } }: ReplicaState, nowMs: number): ReplicaAction | null {
  if (doubt === undefined) return null;
  return nowMs >= doubt.atMs ? { do: 'roll-call' } : waitFor(doubt.waiting, doubt.atMs);
}

/**
 * Chooses the next action until the migration owns the replica. Nothing changes on the machine
 * before the record names this migration.
 */
function toOwn(
  state: ReplicaState,
  { found, isContested }: ReadRecord,
  nowMs: number,
): ReplicaAction {
  const { machine, input, view } = state;
  // The migration has ended. Calling `own` again makes the machine return the outcome.
  if (found?.lastEnded === input.migrationId) return { do: 'own' };
  const recovering = untilRecovered(found, nowMs);
  if (recovering !== null) return recovering;
  if (isContested) {
    const isTaken = found === null || found.lease > (view?.lease ?? 0);
    return isTaken && found?.recovery === undefined
      ? { do: 'end', outcome: 'superseded' }
      : { do: 'own' };
  }
  const isOurs = found?.migrationId === input.migrationId;
  if (isOurs) {
    // Take the locks first only if the node is down. A node that may be serving is checked after
    // `own`.
    const locksFirst = isNodeDown(machine.mode, found.phase);
    return (locksFirst && untilLocked(state, nowMs)) || { do: 'own' };
  }
  if (state.decided.rollback !== null) return { do: 'end', outcome: 'rolled-back' };
  if (!machine.isChecked) return { do: 'preflight' };
  const stops = machine.mode !== 'live';
  const frozen =
    whileFrozenBefore(state, 'begin', nowMs) ?? (stops ? whileGated(state, 'begin', nowMs) : null);
  if (frozen !== null) return frozen;
  const locking =
    machine.mode === 'live'
      ? untilLocked(state, nowMs)
      : untilSpared(state, { nowMs, isRollback: false });
  return (
    locking ??
    untilAllowed(state, machine.mode, nowMs) ??
    (isPreflightOld(state, nowMs)
      ? { do: 'preflight' }
      : untilFreezesRead(state, 'begin', nowMs)) ?? {
      do: 'own',
    }
  );
}

/**
 * Returns whether the preflight must be repeated before the node is stopped. The wait for the group
 * may have taken hours, and no node is stopped in vain (AVAIL-3).
 */
function isPreflightOld(state: ReplicaState, nowMs: number): boolean {
  const { mode, checkedMs = nowMs } = state.machine;
  return mode !== 'live' && nowMs >= checkedMs + preflightMs;
}

/**
 * Returns a wait while an operator's recovery is running, and otherwise null. After the recovery,
 * the migration continues from the record.
 */
function untilRecovered(found: BindingView | null, nowMs: number): ReplicaAction | null {
  if (found?.recovery?.isRunning !== true) return null;
  const waiting = {
    kind: 'host-unreachable',
    reason: `${found.recovery.by} is recovering the replica on its machine, without Temporal`,
    remedy: 'wait until that command has ended',
  } as const;
  return { do: 'wait-for-recovery', waiting, untilMs: nowMs + recoveryEveryMs };
}

/**
 * Returns a wait for the rollout's permission to begin, or the migration's end if the rollout was
 * abandoned. Returns null if the migration may begin. A live replica stays up, and its rollout
 * checks the group before the cutover. Any other replica is stopped, so the rollout checks the
 * group first, and again when its permission has expired.
 */
function untilAllowed(
  state: ReplicaState,
  mode: MigrationMode,
  nowMs: number,
): ReplicaAction | null {
  const { coordinator, isMember, mayStopUntilMs } = state.rollout;
  const isAlone = coordinator === null && !isMember;
  if (mode === 'live' || isAlone || nowMs < mayStopUntilMs) return null;
  if (coordinator === null) {
    const reason = 'its rollout was abandoned before this migration started';
    return { do: 'end', outcome: 'abandoned', reason };
  }
  return waitFor({
    kind: 'approval',
    reason: 'its rollout is checking whether the group can lose this member now',
    remedy: 'wait; see the status of the rollout',
  });
}

function toMove(state: ReplicaState, view: BindingView, nowMs: number): ReplicaAction {
  const { locks } = state;
  const { phase } = positionOf(view);
  if (phase === 'ended') {
    return { do: 'end', outcome: view.rollingBack ? 'rolled-back' : 'finalized' };
  }
  const holdsLocks = locks.held.length + locks.stale.length > 0;
  if (holdsLocks && !isAtRisk(state)) return { do: 'release-locks' };
  if (state.decided.acceptance !== null)
    return { do: 'accept', acceptance: state.decided.acceptance };
  const to = requestedDirection(state);
  if (to !== null) return toTurn(state, to, nowMs);
  const action = heldActionOf(state, phase, nowMs);
  const paused = whilePaused(state, action, nowMs);
  if (paused !== null) return paused;
  if (isSoaking(state)) return toSoak(state, nowMs);
  if (!isStepPhase(phase)) throw new Error(`no step is called ${phase}`);
  return (
    whileFrozenBefore(state, action, nowMs) ||
    (phase === 'stop' && whileGated(state, action, nowMs)) ||
    (phase === 'stop' && untilAllowed(state, view.mode ?? 'stopped', nowMs)) ||
    (phase === 'swap' && untilApproved(state, nowMs)) ||
    (isInTransition(phase) && untilSafe(state, phase, nowMs)) ||
    ((phase === 'stop' || phase === 'swap') && untilGatesPass(state, action, nowMs)) ||
    untilFreezesRead(state, action, nowMs) || { do: 'step', phase }
  );
}

function toTurn(state: ReplicaState, to: 'forward' | 'rollback', nowMs: number): ReplicaAction {
  const isWithdrawn = to === 'rollback' && state.decided.forward !== null;
  if (isWithdrawn) return { do: 'withdraw-rollback' };
  const stops = to === 'rollback' && rollbackMayStop(state, phaseOf(state));
  const locking = stops
    ? untilSpared(state, { nowMs, isRollback: true })
    : untilLocked(state, nowMs);
  return locking ?? { do: 'change-direction', to };
}

/** Whether a rollback that begins in this phase stops a node that may serve. */
function rollbackMayStop(state: ReplicaState, phase: Phase | null): boolean {
  const mode = modeOf(state);
  if (phase === null) return true;
  if (!mayServe(mode, phase)) return false;
  return rollbackStart({ phase, mode, direction: 'forward' }) !== 'discard';
}

/**
 * Returns the action that must precede a step for the group's safety, or null if there is none. A
 * step may run long after its decision, so the group is checked for the step itself.
 */
function untilSafe(state: ReplicaState, phase: StepPhase, nowMs: number): ReplicaAction | null {
  const isRollback = state.view?.rollingBack === true;
  const decided = state.steps.results.findLast(
    (result) => decisionIn(result)?.decision === 'rollback',
  );
  const isRisky =
    phase === 'stop' ||
    (phase === 'rollback-stop' && rollbackMayStop(state, decided?.did ?? null)) ||
    (phase === 'swap' && modeOf(state) === 'live' && !isRollback);
  return isRisky ? untilSpared(state, { nowMs, isRollback }) : untilLocked(state, nowMs);
}

function untilApproved(state: ReplicaState, nowMs: number): ReplicaAction | null {
  const { input, view } = state;
  const { expired } = state.decided;
  const isAsked = input.policy.approval === 'manual' && view?.direction === 'forward';
  if (!isAsked || isApproved(state, nowMs)) return null;
  const late = expired === null ? '' : `; the last approval came too late: ${expired}`;
  const waiting = {
    kind: 'approval',
    reason: `the cutover needs approval of proof ${view.proof?.digest ?? ''}${late}`,
    remedy: 'approve that proof: "approve --proof <digest>"',
  } as const;
  const rescueMs = waitingSince(state.waiting, waiting, nowMs) + patienceMs(state);
  return nowMs >= rescueMs ? { do: 'rescue' } : waitFor(waiting, rescueMs);
}

/** How long a member waits for its rollout to permit the cutover (AVAIL-6). */
export function patienceMs(state: ReplicaState): number {
  const { rollout, input } = state;
  const { isDefault: rescues, holdsForWindow } = state.rescue;
  const isHeld = rollout.coordinator === null || holdsForWindow;
  if (!rescues || isHeld || modeOf(state) === 'live') return Infinity;
  return Math.max(defaultRescueSeconds, input.policy.rescueAfterSeconds ?? 0) * 1000;
}

/**
 * Chooses the next action of the soak. Probes and comparisons come first, because they decide
 * whether the migration is finalized automatically.
 */
function toSoak(state: ReplicaState, nowMs: number): ReplicaAction {
  const { policy } = state.input;
  const { soak } = state;
  if (state.decided.cancelled) {
    const reason = 'the workflow was cancelled after the cutover: nothing was undone';
    return waitFor({ kind: 'cancelled', reason, remedy: 'finalize or roll back' });
  }
  const sealed = skipsHealthCheck(state) ? null : untilUnsealed(state, nowMs);
  const finalize = sealed ?? { do: 'step', phase: 'finalize' };
  const gated = untilFinalizePassed(state, nowMs);
  const isRequested = state.decided.complete !== null;
  if (isRequested && gated === null) return finalize;
  if (nowMs >= sealCheckMs(state)) return { do: 'read-node' };
  const startedMs = soak.startedMs ?? nowMs;
  const isLive = state.view?.mode === 'live';
  const validateMs =
    isLive && !isRequested
      ? dueMs(soak.validatedMs ?? startedMs, policy.validateEverySeconds)
      : Infinity;
  if (nowMs >= validateMs) return { do: 'step', phase: 'soak-validate' };
  const probeMs = dueMs(soak.probedMs ?? startedMs, policy.probeEverySeconds);
  const gates = untilSoakPassed(state, nowMs);
  const endsMs = soakEndsMs(state, nowMs);
  // A probe that takes as long as its interval is always due, so one passed probe after the soak's
  // end is enough to finalize.
  const mayAutoFinalize =
    policy.finalize === 'auto' && soak.failures === 0 && state.node.seal === undefined;
  const isDue = mayAutoFinalize && nowMs >= endsMs && !whileFrozen(state, 'auto-finalize', nowMs);
  const isProbed = isDue && (gates ?? gated) === null && (soak.probedMs ?? 0) >= endsMs;
  const ask = isRequested || (isDue && gates === null) ? gated?.ask : undefined;
  if (nowMs >= probeMs && !isProbed) return { do: 'probe', ...(ask && { ask }) };
  const untilMs = Math.min(
    validateMs,
    probeMs,
    sealCheckMs(state),
    nowMs < endsMs ? endsMs : Infinity,
  );
  const untilPassed = gated && { ...gated, untilMs: Math.min(gated.untilMs, untilMs) };
  if (isRequested && untilPassed) return untilPassed;
  if (gates?.blocked) return waitFor(gates.blocked, untilMs);
  const problem = soakProblemOf(state) ?? soak.setting?.measured ?? null;
  const alarms = (state.alarms ?? []).map((alarm) => `; alarm: ${alarmName(alarm)}`).join('');
  const but = problem === null ? '' : `; but: ${problem}`;
  const { subject, unseen, first } = soakWords(sightingOf(state));
  if (nowMs < endsMs || gates !== null) {
    const longer = soak.unwatchedMs === undefined ? '' : ', not counting the time without probes';
    const anew = soak.isCountedAnew ? ', counted anew because its earlier time was not stored' : '';
    const reason = `${subject} for ${durationText(policy.soakSeconds * 1000)}${anew}${longer}${unseen}${alarms}${but}`;
    const remedy = `${first}wait, finalize or roll back`;
    return waitFor(
      { kind: 'soak', reason, remedy, ...lastEnd([{ endsMs }, gates ?? { endsMs }]) },
      untilMs,
    );
  }
  if (mayAutoFinalize)
    return (
      whileFrozen(state, 'auto-finalize', nowMs, untilMs) ??
      sealed ??
      untilPassed ??
      untilFreezesRead(state, 'auto-finalize', nowMs) ??
      finalize
    );
  const reason = `the soak has ended${alarms || '; the source is kept until finalize'}${unseen}${but}`;
  return waitFor({ kind: 'finalize', reason, remedy: `${first}finalize or roll back` }, untilMs);
}

/**
 * Returns the time at which an interval that began at `sinceMs` ends.
 * @param everySeconds null for never
 */
function dueMs(sinceMs: number, everySeconds: number | null): number {
  return everySeconds === null ? Infinity : sinceMs + everySeconds * 1000;
}
