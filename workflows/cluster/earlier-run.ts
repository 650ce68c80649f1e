/**
 * What a cluster's rollout keeps in the control store, and what it takes over from an earlier
 * workflow with its id (OPS-16, OPS-17).
 */
import { condition, workflowInfo } from '@temporalio/workflow';

import type { Recalled } from '../../activities/contract.ts';
import { haveSameMembers, rolloutDifference } from '../../core/migration/input-difference.ts';
import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { KeptCluster } from '../../schemas/kept-run.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilStored } from '../shared/audit-log.ts';
import { wasRequested } from '../shared/kept-run.ts';
import { readRecord } from '../shared/read-record.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { amend } from './amendment.ts';
import { recordDifference } from './member-input.ts';
import { canBeSkipped, canGoBack, isAdopted, isOpen, type Member } from './members.ts';
import { areFound, rollbackOf, rollsBackAll } from './stages.ts';
import {
  deadlineMsOf,
  memberNamed,
  rollBack,
  rolloutOf,
  sendOrder,
  stageOf,
  type ClusterState,
} from './state.ts';

/** A pause count below every real one, so that any pause delays a recalled rollback. */
export const beforeAnyPause = -1;

/** Undefined while the run has nothing to store. */
export function keptCluster(
  state: ClusterState,
): { id: string; run: KeptCluster | null } | undefined {
  const { rollout: input, request, members, refusal, signed } = state;
  if (input === null || refusal?.of === 'store') return undefined;
  if (refusal !== undefined) return { id: input.rolloutId, run: null };
  const site = addOverrides(state);
  const deadlineMs = deadlineMsOf(state);
  const earlier = state.earlier ?? { rollbacks: [], approvedBy: null };
  const isUsed = members.some(({ granted }) => granted !== null);
  const run: KeptCluster = {
    kind: 'cluster',
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    bytesPerSecond: state.bytesPerSecond,
    rollback: rollsBackAll(state) ? rollbackOf(state) : null,
    input: { ...input, members: [...(state.amendment ?? input.members)] },
    snapshot: request.rollout.kind === 'snapshot' ? request.rollout.snapshot : null,
    coordinator: state.fleet.coordinator,
    deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
    isVerified: state.isVerified === true || areFound(state),
    isAmended: state.isAmended === true,
    isThrottledAlone: state.isThrottledAlone === true,
    isMoving: ['preflight', 'moving', 'rolling-back'].includes(stageOf(state, Date.now())),
    hasAbandon: state.abandon !== null || members.some(isAbandoned),
    approvedBy: (isUsed ? state.approvedBy : null) ?? earlier.approvedBy,
    skipped: members.flatMap(({ spec: { member }, isLeftOut, givenUp = null }) =>
      isLeftOut === true || givenUp !== null ? { member, givenUp } : [],
    ),
    rollbacks: areFound(state) ? members.flatMap(ownRollbackOf) : earlier.rollbacks,
  };
  return { id: input.rolloutId, run };
}

function isAbandoned({ stage, report }: Member): boolean {
  return stage === 'failed' && report?.outcome === 'abandoned' && !isAdopted(report);
}

function ownRollbackOf(member: Member): KeptCluster['rollbacks'] {
  const { spec, back, migrationId, report } = member;
  if (back === null || migrationId === null || report?.outcome === 'rolled-back') return [];
  return [{ member: spec.member, migrationId, by: back.by, reason: back.reason, next: back.next }];
}

/** Runs outside the loop, because a member's way back to service must not wait for the store. */
export async function recall(state: ClusterState): Promise<void> {
  if (state.keeping?.stage !== 'recalling' || state.recalled !== undefined) return;
  await condition(() => state.rollout !== null);
  const input = rolloutOf(state);
  const request = { subject: workflowInfo().workflowId, id: input.rolloutId, input };
  state.recalled = await untilStored(state, () => storeCalls().recallRun(request));
  state.news += 1;
}

/**
 * Applies the store's answer. This workflow's own requests are newer, and take precedence.
 * @returns the fleet's workflow id if it has lifted its pause while the cluster had no workflow
 */
export function takeOver(state: ClusterState, recalled: Recalled): string | null {
  const { request, keeping } = state;
  const { past, kept, fleet, difference, version } = recalled;
  const isByFleet = request.rollout.kind === 'snapshot' && request.resume === undefined;
  delete state.recalled;
  if (keeping !== undefined) Object.assign(keeping, { stage: 'recalled', version });
  // A fleet's pinned configuration replaces an input that somebody has stored under its id.
  if (difference !== null && request.rollout.kind === 'given')
    state.refusal = { of: 'store', difference };
  if (difference !== null) return null;
  if (kept?.kind === 'cluster' && past?.endedMs == null) takeDecisions(state, kept, isByFleet);
  const members = state.amendment ?? rolloutOf(state).members;
  if (fleet !== null && !haveSameMembers(fleet, { members })) state.isAmended = true;
  const hold = past?.hold ?? null;
  // The fleet's start says whether the fleet's own pause still stands.
  const isOfFleet = isByFleet && hold?.by === state.fleet.coordinator;
  if (hold !== null && keeping !== undefined) keeping.wasHeld = true;
  if (hold !== null && !isOfFleet) Object.assign(state, { paused: true, heldBy: hold });
  if (areFound(state)) continueDecisions(state);
  return isOfFleet && !state.paused ? state.fleet.coordinator : null;
}

function takeDecisions(state: ClusterState, kept: KeptCluster, isByFleet: boolean): void {
  const { request } = state;
  const input = rolloutOf(state);
  const { approvedBy, rollbacks } = kept;
  state.isVerified = kept.isVerified;
  state.site = addOverrides(state, kept.site.allow);
  // An unsigned start stays unsigned, because a signed rollout counts only signed answers.
  if (state.signed !== undefined) state.signed = { ...kept.signed, ...state.signed };
  if (!wasRequested(state, 'throttle') && (!isByFleet || kept.isThrottledAlone)) {
    const { bytesPerSecond, isThrottledAlone } = kept;
    Object.assign(state, { bytesPerSecond, isThrottledAlone });
  }
  // A start with the files brings the present members itself.
  const keepsMembers = isByFleet ? kept.isAmended : request.resume !== undefined;
  const hasOthers = !haveSameMembers(input, kept.input) && !rolloutDifference(input, kept.input);
  // At once, because a member that has joined may have been skipped too.
  if (keepsMembers && hasOthers && state.amendment === undefined) {
    amend(state, kept.input.members);
    if (state.fleet.coordinator !== null) state.isAmended = true;
  }
  state.earlier = { approvedBy, rollbacks };
  for (const { member: name, givenUp } of kept.skipped) {
    const member = memberNamed(state, name);
    if (member === undefined) continue;
    if (givenUp !== null) member.givenUp = givenUp;
    else if (canBeSkipped(member)) leaveOut(member);
  }
  if (kept.rollback !== null && !rollsBackAll(state))
    rollBack(state, null, kept.rollback, beforeAnyPause);
}

export function leaveOut(member: Member): void {
  member.reason ??= 'an operator skipped it';
  Object.assign(member, { stage: 'skipped', migrationId: null, foreign: null, isLeftOut: true });
}

/**
 * Compares the member's open migration with the input that this rollout gives it, if the store had
 * no input to compare. An agent before 0.12.0 refuses a different one only when it is taken over.
 */
export async function verifyRecord(state: ClusterState, { spec }: Member): Promise<void> {
  const rollout = rolloutOf(state);
  const replica = { cluster: rollout.cluster, member: spec.member };
  const found = await readRecord(agentCalls(spec.host).ask, replica, true);
  const difference = found?.input && recordDifference(rollout, found.input);
  if (difference) state.refusal = { of: 'record', difference };
}

/** Notes that a rollback which the member's record shows was the rollout's own order. */
export function recallRollback(state: ClusterState, member: Member): void {
  const back = earlierRollbackOf(state, member);
  if (back !== undefined) Object.assign(member, { back, isOrderedBack: true });
}

function earlierRollbackOf(state: ClusterState, { spec, migrationId }: Member) {
  const found = state.earlier?.rollbacks.find(
    (one) => one.member === spec.member && one.migrationId === migrationId,
  );
  return found && { by: found.by, reason: found.reason, next: found.next, sentMs: Date.now() };
}

/** Applies the recalled decisions that concern members, once their migrations are known. */
export function continueDecisions(state: ClusterState): void {
  for (const member of state.members.filter(isOpen)) {
    const back = earlierRollbackOf(state, member);
    if (back?.next === 'out' && canGoBack(member) && !rollsBackAll(state))
      rollBack(state, member.spec.member, back, beforeAnyPause);
    // Its machine keeps the earlier workflow's pause, which its first report may not show.
    if (state.keeping?.wasHeld !== true) continue;
    if (state.paused) member.mayBePaused = true;
    else if (member.stage !== 'failed')
      sendOrder(state, member, { order: 'resume', by: rolloutOf(state).requestedBy });
  }
}
