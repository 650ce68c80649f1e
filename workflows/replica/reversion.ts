/**
 * A migration whose machine was reverted to an earlier state, such as a disk snapshot, changes
 * nothing until an operator has ended or continued the migration (CUT-20). A migration that
 * continues forgets every check, permission and probe. Pure.
 */
import type { BindingView } from '../../activities/contract.ts';
import { errorRegistry } from '../../core/error-registry.ts';
import { replicaText } from '../../core/ids.ts';
import { isNodeDown } from '../../core/phases.ts';
import { giveUpCommand } from '../../core/raft/departure.ts';
import { waitFor } from '../shared/actions.ts';
import type { Failure } from '../shared/failures.ts';
import type { ReplicaAction } from './action.ts';
import { forgetRecord, foundRecord } from './ownership.ts';
import { sendControlAgain } from './parts/controls.ts';
import { decide, withdraw } from './parts/decided.ts';
import { forgetSteps } from './parts/steps.ts';
import { dropProblem, forgetTrouble } from './parts/trouble.ts';
import { modeOf, phaseOf, SoakState, type ReplicaState } from './state.ts';

const code = 'record.reverted';

/** Whether the migration waits for an operator's decision about its reverted machine. */
export function isReverted({ reversion }: ReplicaState): boolean {
  return reversion?.isAllowed === false;
}

/** Begins the wait after a revert, or returns to it if the attempt to continue has failed. */
export function afterReversion(state: ReplicaState, { reason }: Pick<Failure, 'reason'>): void {
  const { reversion, view, machine } = state;
  const { recordedReason = '' } = state.steps;
  const recorded =
    view?.rollingBack === true ? { by: 'quorumshift', reason: recordedReason } : null;
  // Clear the earlier wait, because the requests that it advises are refused until the record has
  // been read.
  const isOutdated = state.waiting !== null && machine.away === null && !isReverted(state);
  if (isOutdated) state.waiting = null;
  state.reversion = {
    reason: reversion?.reason ?? reason,
    obstacle: reversion === undefined ? null : reason,
    rollback: state.decided.rollback ?? reversion?.rollback ?? state.earlier?.rollback ?? recorded,
    isAllowed: false,
  };
  withdraw(state, 'rollback', 'forward', 'complete');
  dropProblem(state);
  // After a second failure the record cannot be read, so it is not read again before the decision.
  machine.ownership =
    reversion?.isAllowed === false
      ? { is: 'read', isContested: false, found: foundRecord(machine) ?? view }
      : { is: 'unread', isContested: false };
}

/** Makes the status show the reverted machine's current record. */
export function showFound(state: ReplicaState, found: BindingView | null): void {
  const { view, input } = state;
  const none = { migrationId: null, phase: null, proof: null, rollingBack: false };
  const before = found ?? view;
  state.view = found?.migrationId === input.migrationId ? found : before && { ...before, ...none };
}

export function whileReverted(state: ReplicaState): ReplicaAction | null {
  const { reversion, machine, input, locks } = state;
  const { abandon, rollback } = state.decided;
  if (reversion?.isAllowed !== false) return null;
  if (abandon !== null) return { do: 'end', outcome: 'abandoned' };
  if (machine.ownership.is !== 'read') return null;
  const phase = phaseOf(state);
  if (phase === null && rollback !== null && rollback.by !== 'quorumshift') {
    const reason =
      'its machine went back to before the migration, so nothing was left to roll back';
    return { do: 'end', outcome: 'abandoned', reason };
  }
  if (phase === null && locks.held.length > 0) return { do: 'release-locks' };
  const name = replicaText(input.replica);
  const now =
    phase === null ? 'Its record has no such migration open' : `Its record is at "${phase}"`;
  const but = reversion.obstacle === null ? '' : `. It could not continue: ${reversion.obstacle}`;
  const start = isNodeDown(modeOf(state), phase)
    ? ` The node then stays down until you run "quorumshift recover ${name}" on its machine.`
    : '';
  const rebuilt =
    state.rollout.coordinator === null
      ? ''
      : ` If the server was rebuilt and serves again, run "${giveUpCommand(input.replica.cluster, input.replica.member)}".`;
  return waitFor({
    kind: 'failed',
    code,
    reason: `${reversion.reason}. ${now}${but}`,
    remedy: `${errorRegistry[code].remedy} To end the migration and leave the machine as it is, run "quorumshift abandon ${name}".${start}${rebuilt}`,
  });
}

/**
 * Continues the migration after a revert. A rollback continues as a rollback if the machine still
 * has something to roll back.
 */
export function continueReverted(state: ReplicaState, by: string): void {
  const { reversion, machine } = state;
  if (reversion?.isAllowed !== false || machine.ownership.is !== 'read') return;
  // Ignore a rollback that the rollout's failure policy has ordered in response to this wait.
  const requested = state.decided.rollback?.by === 'quorumshift' ? null : state.decided.rollback;
  const rollback = requested ?? reversion.rollback;
  decide(state, 'rollback', rollback);
  if (rollback !== null && phaseOf(state) === null) {
    decide(state, 'rollback', { ...rollback, by });
    return;
  }
  state.reversion = { ...reversion, isAllowed: true };
  Object.assign(state, { view: null, stage: 'preflight', waiting: null, soak: new SoakState() });
  forgetSteps(state);
  withdraw(state, 'approval', 'complete', 'acceptance');
  forgetTrouble(state);
  delete state.node.verdict;
  delete state.node.seal;
  forgetRecord(machine);
  machine.isChecked = false;
  state.rollout.mayStopUntilMs = 0;
  sendControlAgain(state);
}

/**
 * Reports a migration that the revert has erased as `ended`, so that its rollout can skip the
 * member or migrate it anew, as after an adoption.
 */
export function endReverted(state: ReplicaState): void {
  const { view } = state;
  if (isReverted(state) && view?.phase === null) state.view = { ...view, phase: 'ended' };
}

/**
 * Whether a revert has erased the migration (see {@link endReverted}) in a run that never saw the
 * migration in the record, and so has no view to change.
 */
export function hasEndedErased(state: ReplicaState): boolean {
  const { view, outcome, machine, reversion } = state;
  const isRead = machine.ownership.is === 'read' && reversion?.obstacle === null;
  return outcome !== null && view === null && isReverted(state) && isRead;
}
