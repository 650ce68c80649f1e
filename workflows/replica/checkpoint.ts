/**
 * A migration's checkpoint (OPS-16, OPS-24). The machine's record holds the phase, and the
 * decisions that have reached the machine. The checkpoint adds the time of the soak, a failure that
 * waits for an operator, and the requests that the record lacks. Pure.
 */
import type { BindingView } from '../../activities/contract.ts';
import type { Recalled } from '../../control/runs/recall-run.ts';
import { within } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { standingTerms } from '../../core/migration/overrides.ts';
import { without } from '../../core/without.ts';
import type { MigrationCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptMigration, KeptProgress } from '../../schemas/checkpoint/kept-run.ts';
import { inFlightOf, restoreInFlight } from '../shared/checkpoint.ts';
import { keptGates, restoreGates } from '../shared/gate-rules.ts';
import { restoreSigned, takeSigned } from '../shared/signed-orders.ts';
import { needsStore, noteRead, noteRestored, type StoredRun } from '../shared/stored-run.ts';
import { takeDecisions } from './decisions.ts';
import { isOwned } from './ownership.ts';
import { allowOverrides, passHolds, throttleTo, type Controls } from './parts/controls.ts';
import { decide, decideFirst, noteCancelled } from './parts/decided.ts';
import { noteProblem, planRestart } from './parts/trouble.ts';
import { countedMsOf, countedSoak, restoreSoak, roundedSoak } from './soak-time.ts';
import { canGoForward, canRollBack, isPresentProof, isSoaking, ReplicaState } from './state.ts';

export function checkpointOf(state: ReplicaState): MigrationCheckpoint {
  const { input, searchAttributes, hasStore, rollout, rescue, node } = state;
  const { coordinator, isMember, cancelledMs, hasFinalizeGate } = rollout;
  const { isDefault, isRescued, holdsForWindow } = rescue;
  return {
    ...keptOf(state),
    ...keptGates(state),
    ...inFlightOf(state),
    needsStore: hasStore && needsStore(state),
    abandon: state.decided.abandon,
    resumedBy: null,
    start: { input, searchAttributes, hasStore, isMember, holdsForWindow },
    rollout: {
      coordinator,
      ...(node.roster && { roster: node.roster }),
      ...(cancelledMs !== undefined && { cancelledMs }),
      ...(hasFinalizeGate && { hasFinalizeGate }),
      ...(state.controls.passed.length > 0 && { passed: state.controls.passed }),
    },
    rescue: { isDefault, isRescued },
    lastSeen: state.lastSeen ?? null,
  };
}

function keptOf(state: ReplicaState): KeptMigration {
  const { input, inputDigest, signed, controls } = state;
  const { bytesPerSecond, isThrottled } = controls;
  return {
    checkpoint: 1,
    kind: 'migration',
    inputDigest,
    ...(signed && { signed }),
    site: standingTerms(controls),
    ...((isThrottled || bytesPerSecond !== input.policy.bytesPerSecond) && { bytesPerSecond }),
    ...(state.gateNames && { gateNames: state.gateNames }),
    progress: { ...progressOf(state), ...state.earlier, ...requestsOf(state) },
  };
}

function progressOf(state: ReplicaState): KeptProgress {
  const { view, decided } = state;
  if (view === null) return {};
  const { generation, lease, step, phase } = view;
  const { problem, choices, restart } = state.trouble;
  const soak = countedSoak(state);
  return {
    record: { generation, lease, step: decided.acceptance ? step : 0 },
    ...(soak && { soak }),
    ...(problem && phase && { failure: { phase, problem, choices, ...(restart && { restart }) } }),
  };
}

function requestsOf({ decided, soak }: ReplicaState): KeptProgress {
  const { approval, rollback, forward, complete, acceptance, cancelled } = decided;
  return {
    ...(approval && { approval }),
    ...(rollback && { rollback }),
    ...(forward && { forward }),
    ...(complete && { complete }),
    ...(acceptance && { acceptance }),
    ...(soak.mayBeUnhealthy && { mayBeUnhealthy: true }),
    ...(cancelled && { isCancelled: true }),
  };
}

/**
 * The checkpoint for the control store. It omits a failure, which a resume retries, and the
 * requests of the migration and its rollout, which both decide again. Undefined while there is
 * nothing to store, so that most members write only in their soak.
 */
export function storedMigration(state: ReplicaState): StoredRun<KeptMigration> | undefined {
  const { input, outcome, storing } = state;
  const id = input.migrationId;
  const decisions = within(state.decisions, state.subject);
  const hasRow = storing.version > 0 || decisions.length > 0;
  if (outcome === 'finalized' || outcome === 'rolled-back')
    return hasRow ? { id, run: null, decisions } : undefined;
  const kept = keptOf(state);
  const { record, soak, approval, rollback, forward, complete, acceptance } = kept.progress;
  const isAutomatic = rollback?.by === 'quorumshift' || state.rescue.isRescued;
  const progress: KeptProgress = {
    ...(soak && { soak: roundedSoak(state, soak) }),
    ...(approval && approval.checkedUntilMs === undefined && { approval }),
    ...(rollback && !rollback.isOrdered && !isAutomatic && { rollback }),
    ...(forward && forward.by !== 'quorumshift' && { forward }),
    ...(complete && !complete.isOrdered && { complete }),
    ...(acceptance && { acceptance }),
    ...(kept.progress.mayBeUnhealthy && { mayBeUnhealthy: true }),
  };
  const hasSafeguards = kept.site.safeguards !== undefined && record !== undefined;
  const isEmpty = Object.keys(progress).length + kept.site.allow.length === 0 && !hasSafeguards;
  if (isEmpty && kept.bytesPerSecond === undefined && !kept.gateNames && !hasRow) return undefined;
  return {
    id,
    decisions,
    run: {
      ...kept,
      ...keptGates(state, true),
      progress: { ...(record && { record }), ...progress },
    },
  };
}

/**
 * The state beyond the checkpoint, which a workflow has found out while running. A continue-as-new
 * passes this state on, but a handover does not.
 */
export type Found = Omit<ReplicaState, Lasting | 'controls'> & {
  readonly controls: Pick<Controls, 'version' | 'resumes' | 'isLimitKnown' | 'localPause'>;
};

const lasting = [
  'input',
  'inputDigest',
  'searchAttributes',
  'hasStore',
  'isAudited',
  'lastSeen',
  'decided',
  'decisions',
  'earlier',
  'inbox',
  'operationIds',
  'signed',
] as const;

type Lasting = (typeof lasting)[number];

export function foundOf(state: ReplicaState): Found {
  const { version, resumes, isLimitKnown, localPause } = state.controls;
  const rest = localPause && { localPause };
  return { ...without(state, lasting), controls: { version, resumes, isLimitKnown, ...rest } };
}

export function stateFrom(
  checkpoint: MigrationCheckpoint,
  found: Found | undefined,
  nowMs: number,
): ReplicaState {
  const { start, inputDigest, site, rollout, lastSeen } = checkpoint;
  const { isMember, hasStore: notifies, ...terms } = start;
  const coordinator = clusterWorkflowId(start.input.replica.cluster);
  const state = new ReplicaState(
    {
      ...terms,
      inputDigest,
      site,
      notifies,
      ...(isMember && { coordinator }),
      ...(rollout.roster && { roster: rollout.roster }),
      ...(rollout.hasFinalizeGate && { hasFinalizeGate: true as const }),
      ...(lastSeen && { lastSeen }),
    },
    nowMs,
  );
  if (found) Object.assign(state, found, { controls: { ...state.controls, ...found.controls } });
  state.rollout.coordinator = rollout.coordinator;
  if (rollout.cancelledMs !== undefined) state.rollout.cancelledMs = rollout.cancelledMs;
  passHolds(state, rollout.passed ?? []);
  Object.assign(state.rescue, checkpoint.rescue);
  decide(state, 'abandon', checkpoint.abandon);
  takeSigned(state, checkpoint);
  restoreInFlight(state, checkpoint);
  noteRestored(state, checkpoint);
  restore(state, checkpoint);
  return state;
}

/** Applies the store's answer. */
export function takeStored(state: ReplicaState, { kept, decisions, version }: Recalled): void {
  const isNeeded = needsStore(state);
  noteRead(state, { version });
  takeDecisions(state, decisions);
  if (isNeeded && kept?.kind === 'migration' && kept.inputDigest === state.inputDigest)
    restore(state, kept);
}

/**
 * Restores the migration after a continue-as-new, a handover or a resume. Values that are already
 * in the state are newer, and take precedence.
 */
function restore(state: ReplicaState, kept: KeptMigration): void {
  allowOverrides(state, kept.site.allow);
  restoreSigned(state, kept.signed);
  if (kept.gateNames) state.gateNames ??= kept.gateNames;
  restoreGates(state, kept.gateProgress);
  if (kept.bytesPerSecond !== undefined) throttleTo(state, kept.bytesPerSecond, true);
  const { record, soak, failure, ...requests } = kept.progress;
  // If no workflow has taken the replica since the checkpoint, the stored requests still match the
  // record.
  const isCurrent = record?.lease === state.view?.lease;
  if (isCurrent) takeRequests(state, requests);
  if (isCurrent && state.view !== null) return;
  const waiting = isCurrent
    ? { ...(soak && { soak }), ...(failure && { failure }) }
    : kept.progress;
  state.earlier = { ...waiting, ...state.earlier, ...longerSoak(soak, state.earlier?.soak) };
  if (isOwned(state.machine)) continueEarlier(state, null);
}

function longerSoak(...soaks: KeptProgress['soak'][]): Pick<KeptProgress, 'soak'> {
  const [soak] = soaks.filter((one) => !!one).toSorted((a, b) => countedMsOf(b) - countedMsOf(a));
  return soak ? { soak } : {};
}

type Requests = { readonly [Name in keyof KeptProgress]?: KeptProgress[Name] | false | undefined };

function takeRequests(state: ReplicaState, given: Requests): void {
  const { rollback, forward, complete } = state.decided;
  if (given.approval) decideFirst(state, 'approval', given.approval);
  if (given.acceptance) decideFirst(state, 'acceptance', given.acceptance);
  if (given.mayBeUnhealthy) state.soak.mayBeUnhealthy = true;
  if (rollback !== null || forward !== null || complete !== null) return;
  if (given.rollback) decide(state, 'rollback', given.rollback);
  if (given.forward) decide(state, 'forward', given.forward);
  if (given.complete) decide(state, 'complete', given.complete);
  if (given.isCancelled) noteCancelled(state, true);
}

/**
 * Restores an earlier workflow's soak, failure and requests, as far as they still apply to the
 * current record.
 * @param found the record just before this workflow took the replica, if nothing has happened since
 */
export function continueEarlier(state: ReplicaState, found: BindingView | null): void {
  const { earlier, view } = state;
  delete state.earlier;
  if (earlier === undefined || view === null) return;
  const { record, soak, approval, rollback, forward, complete, acceptance, failure } = earlier;
  const isSameSoak = isSoaking(state) && (record ?? view).generation === view.generation;
  // A loss is accepted for one question, and any later step may ask a different question.
  const isSameQuestion = found?.lease === record?.lease && found?.step === record?.step;
  if (soak && isSameSoak) restoreSoak(state, soak);
  takeRequests(state, {
    approval: approval && isPresentProof(state, approval) && approval,
    acceptance: isSameQuestion && acceptance,
    mayBeUnhealthy: isSameSoak && earlier.mayBeUnhealthy,
    rollback: !forward && (canRollBack(state) || view.rollingBack) && rollback,
    forward: canGoForward(state) && forward,
    complete: isSameSoak && complete,
    isCancelled: isSameSoak && earlier.isCancelled,
  });
  if (failure?.phase !== view.phase) return;
  noteProblem(state, failure.problem, failure.choices);
  planRestart(state, failure.restart);
}
