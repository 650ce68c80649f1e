/** Builds a migration's status: its state, and the requests that an operator may send now. */
import type { Finding } from '../../activities/contract.ts';
import { pausedLocally } from '../../core/migration/machine-notes.ts';
import { sightingCheck, unseenText } from '../../core/migration/sighting.ts';
import { commonFactsOf } from '../../core/migration/step-facts.ts';
import { rollbackPlan } from '../../core/phases.ts';
import type { Account } from '../../core/situation/answers.ts';
import type { StepResult } from '../../schemas/binding-record.ts';
import type { MigrationStatus, Waiting } from '../messages.ts';
import { shownGates } from '../shared/gate-rules.ts';
import { replicaAccount } from './account.ts';
import { bindingHolds, isPaused } from './decisions.ts';
import { effectOf } from './effect.ts';
import { alarmFindings } from './host-alarms.ts';
import { mayBeRescued } from './keep-alive.ts';
import { isReverted } from './reversion.ts';
import { spaceFindings } from './space-watch.ts';
import {
  canGoForward,
  canRollBack,
  canRollBackUnowned,
  isFinalizeGated,
  isRollbackHeld,
  isSoaking,
  offeredLosses,
  phaseOf,
  positionOf,
  requestedDirection,
  rollbackReasonOf,
  sightingOf,
  type ReplicaState,
} from './state.ts';

/** Waits that a resume ends. */
export const endedByResume: readonly Waiting['kind'][] = ['paused', 'failed', 'held', 'cancelled'];

export function replicaStatus(state: ReplicaState): MigrationStatus {
  const { input, rollout, machine, stage, view, waiting } = state;
  const [heldBy] = bindingHolds(state);
  const { approval } = state.decided;
  const { outcome } = state;
  const { bytesPerSecond } = state.controls;
  const { findings, results } = state.steps;
  const phase = phaseOf(state);
  return {
    input,
    coordinator: rollout.coordinator,
    agentId: machine.agentId,
    stage,
    phase,
    view,
    waiting,
    paused: heldBy !== undefined,
    ...(heldBy && { heldBy }),
    ...(stage === 'running' && mayBeRescued(state) && { mayBeRescued: true }),
    accounts: [shownAccount(state)],
    bytesPerSecond,
    approved: approval && { digest: approval.digest, generation: approval.generation },
    findings: [
      ...findings,
      ...laterWarnings(state),
      ...unseenFindings(state),
      ...spaceFindings(state),
      ...alarmFindings(state),
    ],
    results: [...results],
    compensations: view && phase ? [...rollbackPlan(positionOf(view))] : [],
    actions: actionsOf(state),
    outcome,
    reason: state.reason ?? rollbackReasonOf(state),
    requested: requestedOf(state),
    ...effectOf(state),
    ...(state.gateNames && { gateNames: state.gateNames }),
    ...shownGates(state),
    timeline: [...state.steps.timeline],
    ...(state.soak.unwatchedMs !== undefined && { unwatchedMs: state.soak.unwatchedMs }),
  };
}

/**
 * A running step hides the wait for a local pause, so the status reads that pause from the machine.
 */
function shownAccount(state: ReplicaState): Account {
  const isHidden = state.controls.localPause !== undefined && state.waiting?.code !== pausedLocally;
  return { ...replicaAccount(state), ...(isHidden && { ask: state.input.host }) };
}

/** The warnings that the steps and the soak have found on the machine since the preflight. */
function laterWarnings(state: ReplicaState): Finding[] {
  const ofSteps = state.steps.results.flatMap((result) => {
    const measured = warningOf(result);
    const advice = { limit: 'no warning', remedy: 'check that on the machine' };
    return measured === undefined
      ? []
      : { check: result.did, ok: true, status: 'warning' as const, measured, ...advice };
  });
  if (!isSoaking(state)) return ofSteps;
  const { setting, writes } = state.soak;
  return [
    ...ofSteps,
    ...(setting ? [{ ...setting, ok: true, status: 'warning' as const }] : []),
    ...(writes ? [writes] : []),
  ];
}

function unseenFindings(state: ReplicaState): Finding[] {
  const measured = unseenText(sightingOf(state));
  const limit = 'it runs on its copy, as the member that it was';
  return measured === null
    ? []
    : [{ check: sightingCheck, ok: true, status: 'unchecked', measured, limit, remedy: '' }];
}

export function warningOf(result: StepResult): string | undefined {
  return commonFactsOf(result).warning;
}

/** A decision that the workflow has accepted and the machine's record may not show yet. */
function requestedOf(state: ReplicaState): 'rollback' | 'finalize' | null {
  if (requestedDirection(state) === 'rollback') return 'rollback';
  return state.decided.complete !== null && isSoaking(state) && !state.decided.cancelled
    ? 'finalize'
    : null;
}

function actionsOf(state: ReplicaState): string[] {
  const { stage, waiting, view, rollout } = state;
  const paused = isPaused(state);
  if (stage === 'ended') return [];
  if (isReverted(state)) return ['resume --allow reverted-machine', 'abandon'];
  const isOperators = rollout.coordinator === null || rollout.isGone;
  const asks = waiting?.kind === 'approval' && isOperators;
  // A wait for approval without a proof is a wait for permission to stop the node.
  const isToStop = asks && view?.proof == null;
  const needsResume =
    waiting !== null && endedByResume.includes(waiting.kind) && waiting.code !== pausedLocally;
  const isPossible = (stage === 'running' && canRollBack(state)) || canRollBackUnowned(state);
  const canBegin = state.decided.rollback === null && isPossible;
  return [
    ...(paused ? [] : ['pause']),
    ...(paused || isToStop || needsResume || state.machine.doubt?.waiting ? ['resume'] : []),
    ...(asks && !isToStop ? ['approve'] : []),
    ...(canBegin ? ['rollback'] : []),
    ...(state.decided.forward === null && (canGoForward(state) || isRollbackHeld(state))
      ? ['rollback --cancel']
      : []),
    ...offeredLosses(state).map((loss) => `accept ${loss}`),
    ...(isSoaking(state) && !isFinalizeGated(state) ? ['complete'] : []),
    'throttle',
    'abandon',
  ];
}
