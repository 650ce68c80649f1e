/**
 * What a cluster's rollout keeps in the control store, and what it takes over from an interrupted
 * workflow with its id (OPS-16, OPS-17).
 */
import { condition, workflowInfo } from '@temporalio/workflow';

import type { Recalled } from '../../activities/contract.ts';
import { haveSameMembers, rolloutDifference } from '../../core/migration/input-difference.ts';
import { recordDifference } from '../../core/migration/member-input.ts';
import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { KeptCluster, KeptRun } from '../../schemas/kept-run.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilStored } from '../shared/audit-log.ts';
import { readRecord } from '../shared/read-record.ts';
import { restoreSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { noteRead, wasRequested } from '../shared/stored-run.ts';
import { lastingAccounts } from './accounts.ts';
import { amend } from './amendment.ts';
import { noteSize } from './member/checked.ts';
import { suspectPause } from './member/ordered.ts';
import { restoreDowntimes, skipForOperator } from './member/progress.ts';
import { giveUpAsGone } from './member/removal.ts';
import {
  canBeSkipped,
  canGoBack,
  isGoingBack,
  isOpen,
  isSpent,
  isWaitingPaused,
  type Member,
} from './members.ts';
import { sendOrder } from './orders.ts';
import { addApproval, restoreTerms, restorePause, throttleTo } from './parts/controls.ts';
import { allowUnhealthy } from './parts/finalizing.ts';
import { noteAmended } from './parts/fleet-link.ts';
import { areFound, rollbackOf, rollsBackAll } from './parts/stages.ts';
import { dropAnswer, noteAnswer, noteConflict, noteDecisions } from './parts/takeover.ts';
import { rollBack } from './rollbacks.ts';
import { deadlineMsOf, memberNamed, rolloutOf, stageOf, type ClusterState } from './state.ts';
import { restoreMembers, storedMember, storedRollbackOf } from './stored-members.ts';

/** A pause count below every real one, so that any pause delays the rollback. */
export const beforeAnyPause = -1;

/** Undefined while the run has nothing to store. */
export function storedCluster(
  state: ClusterState,
): { id: string; run: KeptCluster | null } | undefined {
  const { rollout: input, request, members, signed } = state;
  const { conflict, rollbacks } = state.takeover;
  const { approvedBy, amendment, pauses } = state.controls;
  if (input === null || conflict?.of === 'store') return undefined;
  if (conflict !== undefined) return { id: input.rolloutId, run: null };
  const site = addOverrides(state.controls);
  const deadlineMs = deadlineMsOf(state);
  const accounts = lastingAccounts(state);
  const downtimes = members.flatMap(({ spec, downtimes: own }) =>
    own ? [[spec.member, own] as const] : [],
  );
  const run: KeptCluster = {
    kind: 'cluster',
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    bytesPerSecond: state.controls.bytesPerSecond,
    rollback: rollsBackAll(state) ? rollbackOf(state) : null,
    input: { ...input, members: [...(amendment ?? input.members)] },
    snapshot: request.rollout.kind === 'snapshot' ? request.rollout.snapshot : null,
    coordinator: state.fleet.coordinator,
    deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
    isVerified: state.takeover.isVerified || areFound(state),
    isAmended: state.fleet.isAmended,
    isThrottledAlone: state.controls.isThrottledAlone,
    isMoving:
      ['preflight', 'moving', 'rolling-back'].includes(stageOf(state, Date.now())) ||
      members.some(mayBeOutOfService),
    accounts,
    downtimes: Object.fromEntries(downtimes),
    hasAbandon: accounts.some(({ abandon }) => abandon),
    approvedBy: hasJoined(amendment ?? [], input) ? null : approvedBy,
    members: Object.fromEntries(members.map((one) => [one.spec.member, storedMember(state, one)])),
    mayBeUnhealthy: state.finalizing.mayBeUnhealthy,
    wasHeld: pauses > 0 || state.storing.wasHeld === true,
    skipped: members.flatMap(({ spec: { member }, removal }) => {
      const givenUp = removal.givenUpAsGone ?? null;
      return removal.isSkippedByOperator || givenUp !== null ? { member, givenUp } : [];
    }),
    rollbacks: [
      ...(areFound(state)
        ? []
        : rollbacks.filter(({ member }) => !memberNamed(state, member)?.back)),
      ...members.flatMap(ownRollbackOf),
    ],
  };
  return { id: input.rolloutId, run };
}

/** Whether an approval for the rollout's members would not cover these. */
function hasJoined(specs: readonly RolloutMember[], { members }: ClusterRollout): boolean {
  return specs.some((spec) => members.every(({ member }) => member !== spec.member));
}

function mayBeOutOfService({ stage, record, report }: Member): boolean {
  return (
    stage === 'moving' ||
    (stage === 'failed' && record.namesMigration !== undefined && !isSpent(report))
  );
}

function ownRollbackOf(member: Member): KeptCluster['rollbacks'] {
  const { spec, back, migrationId, report } = member;
  const isOver = report?.outcome === 'rolled-back' && back?.next !== 'out';
  if (back === null || migrationId === null || isOver) return [];
  return [{ member: spec.member, migrationId, by: back.by, reason: back.reason, next: back.next }];
}

/** Runs outside the loop, because restarting a stopped member must not wait for the store. */
export async function readStored(state: ClusterState): Promise<void> {
  if (state.storing.stage !== 'reading' || state.takeover.answer !== undefined) return;
  await condition(() => state.rollout !== null);
  const input = rolloutOf(state);
  const { coordinator: fleet } = state.fleet;
  const request = { subject: workflowInfo().workflowId, id: input.rolloutId, input, fleet };
  noteAnswer(state, await untilStored(state, () => storeCalls().recallRun(request)));
  state.news += 1;
}

/**
 * Applies the store's answer. This workflow's own requests are newer, and take precedence.
 * @returns the fleet's workflow id if it has lifted its pause while the cluster had no workflow
 */
export function takeOver(state: ClusterState, recalled: Recalled): string | null {
  const { request } = state;
  const { past, kept: stored, fleet, difference, version } = recalled;
  const isByFleet = request.rollout.kind === 'snapshot' && request.resume === undefined;
  const hold = (difference === null && past?.hold) || null;
  const isOpenRun = difference === null && past?.endedMs === null;
  dropAnswer(state);
  noteRead(state, {
    version,
    wasHeld: hold !== null || fleet?.wasHeld === true || (isOpenRun && wasHeld(stored)),
    firstStartedMs: isOpenRun ? past.firstStartedMs : undefined,
  });
  // A fleet's pinned configuration replaces an input that somebody has stored under its id.
  if (difference !== null && request.rollout.kind === 'given')
    noteConflict(state, 'store', difference);
  if (difference !== null) return null;
  if (stored?.kind === 'cluster' && past?.endedMs == null) takeDecisions(state, stored, isByFleet);
  const members = state.controls.amendment ?? rolloutOf(state).members;
  if (fleet !== null && !haveSameMembers(fleet, { members })) noteAmended(state);
  // The fleet's start says whether the fleet's own pause still stands.
  const isOfFleet = isByFleet && hold?.by === state.fleet.coordinator;
  if (hold !== null && !isOfFleet) {
    const { coordinator } = state.fleet;
    const holds = (past?.holds ?? [hold]).filter(({ by }) => !isByFleet || by !== coordinator);
    restorePause(state, hold, holds);
  }
  if (areFound(state)) continueDecisions(state);
  return isOfFleet && !state.controls.paused ? state.fleet.coordinator : null;
}

function wasHeld(stored: KeptRun | null): boolean {
  return stored?.kind === 'cluster' && stored.wasHeld === true;
}

function takeDecisions(state: ClusterState, stored: KeptCluster, isByFleet: boolean): void {
  const { request } = state;
  const input = rolloutOf(state);
  noteDecisions(state, stored);
  restoreTerms(state, stored.site);
  restoreSigned(state, stored.signed);
  if (!wasRequested(state, 'throttle') && (!isByFleet || stored.isThrottledAlone))
    throttleTo(state, stored.bytesPerSecond, stored.isThrottledAlone);
  // A start from the inventory file has the current members. Other starts use the stored ones.
  const keepsMembers = isByFleet ? stored.isAmended : request.resume !== undefined;
  const hasOthers =
    !haveSameMembers(input, stored.input) && !rolloutDifference(input, stored.input);
  // Amend now, because the stored skips below may name a member that has joined.
  if (keepsMembers && hasOthers && state.controls.amendment === undefined) {
    amend(state, stored.input.members);
    if (state.fleet.coordinator !== null) noteAmended(state);
  }
  const { approvedBy } = stored;
  const present = state.controls.amendment ?? rolloutOf(state).members;
  if (approvedBy !== null && !hasJoined(present, stored.input)) addApproval(state, approvedBy);
  if (stored.mayBeUnhealthy === true) allowUnhealthy(state);
  for (const member of state.members) {
    const { member: name } = member.spec;
    restoreDowntimes(member, stored.downtimes?.[name]);
    noteSize(member, member.checked.size ?? stored.members?.[name]?.size ?? null);
  }
  for (const { member: name, givenUp } of stored.skipped) {
    const member = memberNamed(state, name);
    if (member === undefined) continue;
    if (givenUp !== null) giveUpAsGone(member, givenUp);
    else if (canBeSkipped(member)) skipForOperator(member);
  }
  if (stored.rollback !== null && !rollsBackAll(state))
    rollBack(state, null, stored.rollback, beforeAnyPause);
}

/**
 * Compares the member's open migration with the input that this rollout gives it, if the store had
 * no input to compare.
 */
export async function verifyRecord(state: ClusterState, { spec }: Member): Promise<void> {
  const rollout = rolloutOf(state);
  const replica = { cluster: rollout.cluster, member: spec.member };
  const found = await readRecord(agentCalls(spec.host).ask, replica, true);
  const difference = found?.input && recordDifference(rollout, found.input);
  if (difference) noteConflict(state, 'record', difference);
}

/** Applies the stored decisions that concern members, once their migrations are known. */
export function continueDecisions(state: ClusterState): void {
  restoreMembers(state);
  for (const member of state.members.filter(isOpen)) {
    const back = storedRollbackOf(state, member);
    if (back?.next === 'out' && canGoBack(member) && !rollsBackAll(state))
      rollBack(state, member.spec.member, back, beforeAnyPause);
    // The member's machine keeps the interrupted workflow's pause, which the first report may omit.
    if (state.storing.wasHeld !== true) continue;
    const by = rolloutOf(state).requestedBy;
    if (state.controls.paused) {
      suspectPause(member);
      if (lacksPause(member)) sendOrder(state, member, { order: 'pause', by });
    } else if (member.stage !== 'failed')
      sendOrder(state, member, { order: 'resume', by, liftsOnlyOwn: true });
  }
}

/** The interrupted workflow may have ended before its order was sent. A rollback needs none. */
function lacksPause(member: Member): boolean {
  const { stage, back, ordered } = member;
  const isForward = stage === 'moving' && back === null && !isGoingBack(member);
  return isForward && !ordered.isPaused && !isWaitingPaused(member);
}
