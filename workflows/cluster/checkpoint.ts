/**
 * A cluster's checkpoint (OPS-16, OPS-17, OPS-24): the rollout's input and the decisions about the
 * rollout. A workflow that continues the run finds the members' migrations again, and then applies
 * the decisions that concern members (stored-members.ts).
 */
import { condition, workflowInfo } from '@temporalio/workflow';

import type { Recalled } from '../../control/runs/recall-run.ts';
import { within } from '../../core/decisions/ledger.ts';
import { haveSameMembers, rolloutDifference } from '../../core/migration/input-difference.ts';
import { recordDifference } from '../../core/migration/member-input.ts';
import { standingTerms } from '../../core/migration/overrides.ts';
import { without } from '../../core/without.ts';
import type { ClusterCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { KeptCluster } from '../../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import { clusterOrderSignal } from '../messages.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilStored } from '../shared/audit-log.ts';
import { inFlightOf, restoreInFlight } from '../shared/checkpoint.ts';
import { keptGates, restoreGates } from '../shared/gate-rules.ts';
import { readRecord } from '../shared/read-record.ts';
import { restoreSigned, takeSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import {
  needsStore,
  noteRead,
  noteRestored,
  wasRequested,
  type StoredRun,
} from '../shared/stored-run.ts';
import { amend } from './amendment.ts';
import { obeyRollbacks, takeDecisions } from './decisions.ts';
import { noteSize } from './member/checked.ts';
import { restoreDowntimes, skipForOperator } from './member/progress.ts';
import { giveUpAsGone } from './member/removal.ts';
import { canBeSkipped, canGoBack, isOpen, isSpent, type Member } from './members.ts';
import { addApproval, requestAbandon, restoreTerms, throttleTo } from './parts/controls.ts';
import { allowUnhealthy } from './parts/finalizing.ts';
import { noteAmended, noteUnfollowed, requireSlot } from './parts/fleet-link.ts';
import { restoreRetries } from './parts/rescues.ts';
import { areFound, rollbackOf, rollsBackAll } from './parts/stages.ts';
import { dropAnswer, noteAnswer, noteConflict, noteDecisions } from './parts/takeover.ts';
import { noteTransfer } from './parts/transfer.ts';
import { rollBack } from './rollbacks.ts';
import {
  ClusterState,
  deadlineMsOf,
  memberNamed,
  rolloutOf,
  stageOf,
  takeFound,
  takeRollout,
  unreadRollout,
} from './state.ts';
import { failuresOf, restoreMembers, storedMember, storedRollbackOf } from './stored-members.ts';

export function checkpointOf(state: ClusterState): ClusterCheckpoint {
  const { request, fleet, rollout, controls } = state;
  const { cluster, rolloutId } = rollout ?? unreadRollout(state);
  const { lifecycle } = state.stages;
  const early = lifecycle.is === 'unread' ? lifecycle.early : [];
  const { atMs, from, problem, round } = state.transfer;
  const { inbox, ...inFlight } = inFlightOf(state);
  return {
    ...keptOf(state),
    ...keptGates(state),
    ...failuresOf(state),
    ...(round && from !== undefined && { transfer: { atMs, from, problem, round } }),
    ...inFlight,
    inbox: [
      ...inbox,
      ...early.map((given) => ({ kind: 'signal' as const, name: clusterOrderSignal.name, given })),
    ],
    needsStore: needsStore(state),
    abandon: controls.abandon,
    resumedBy: request.resume?.by ?? null,
    start: { cluster, rolloutId, searchAttributes: request.searchAttributes ?? [] },
    input: rollout && presentInput(state),
    needsSlot: fleet.needsSlot,
    isUnfollowed: fleet.isUnfollowed,
  };
}

/**
 * The checkpoint for the control store. It omits the failures, because a resume retries them.
 * Undefined while the run has nothing to store.
 */
export function storedCluster(state: ClusterState): StoredRun<KeptCluster> | undefined {
  const { conflict } = state.takeover;
  if (state.rollout === null || conflict?.of === 'store') return undefined;
  const { rolloutId: id } = state.rollout;
  if (conflict !== undefined) return { id, run: null, decisions: [] };
  const run = { ...keptOf(state), ...keptGates(state, true), input: presentInput(state) };
  return { id, run, decisions: within(state.decisions, state.subject) };
}

function presentInput(state: ClusterState): ClusterRollout {
  const input = rolloutOf(state);
  return { ...input, members: [...(state.controls.amendment ?? input.members)] };
}

function keptOf(state: ClusterState): Omit<KeptCluster, 'input'> {
  const { rollout, request, members, signed } = state;
  const { approvedBy, amendment = [] } = state.controls;
  const deadlineMs = deadlineMsOf(state);
  const downtimes = members.flatMap(({ spec, downtimes: own }) =>
    own ? [[spec.member, own] as const] : [],
  );
  const unfound = areFound(state) ? [] : state.takeover.rollbacks;
  return {
    checkpoint: 1,
    kind: 'cluster',
    ...(signed && { signed }),
    site: standingTerms(state.controls),
    bytesPerSecond: state.controls.bytesPerSecond,
    rollback: rollsBackAll(state) ? rollbackOf(state) : null,
    snapshot: request.rollout.kind === 'snapshot' ? request.rollout.snapshot : null,
    coordinator: state.fleet.coordinator,
    deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
    isVerified: state.takeover.isVerified || areFound(state),
    isAmended: state.fleet.isAmended,
    isThrottledAlone: state.controls.isThrottledAlone,
    isMoving:
      ['preflight', 'moving', 'rolling-back'].includes(stageOf(state, Date.now())) ||
      members.some(mayBeOutOfService),
    downtimes: Object.fromEntries(downtimes),
    approvedBy: rollout && hasJoined(amendment, rollout) ? null : approvedBy,
    members: Object.fromEntries(members.map((one) => [one.spec.member, storedMember(state, one)])),
    mayBeUnhealthy: state.finalizing.mayBeUnhealthy,
    rescueRetries: state.rescues.retries,
    skipped: members.flatMap(({ spec: { member }, removal }) => {
      const givenUp = removal.givenUpAsGone ?? null;
      return removal.isSkippedByOperator || givenUp !== null ? { member, givenUp } : [];
    }),
    rollbacks: [
      ...unfound.filter(({ member }) => !memberNamed(state, member)?.back),
      ...members.flatMap(ownRollbackOf),
    ],
  };
}

/**
 * Whether `specs` has a new member, which an approval for the rollout's members would not cover.
 */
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
  return [{ member: spec.member, migrationId, ...without(back, ['sentMs']) }];
}

/**
 * The state beyond the checkpoint, which a workflow has found out while running. A continue-as-new
 * passes this state on, but a handover does not.
 */
export type Found = Omit<ClusterState, (typeof lasting)[number]>;

const lasting = [
  'subject',
  'request',
  'rollout',
  'controls',
  'decisions',
  'rescues',
  'inbox',
  'operationIds',
  'signed',
] as const;

export function foundOf(state: ClusterState): Found {
  return without(state, lasting);
}

export function stateFrom(
  checkpoint: ClusterCheckpoint,
  found: Found | undefined,
  nowMs: number,
): ClusterState {
  const { start, input, snapshot, coordinator, deadlineAtMs, site, resumedBy } = checkpoint;
  const { cluster, rolloutId, searchAttributes } = start;
  const pinned = { kind: 'snapshot', snapshot: snapshot ?? '', cluster, rolloutId } as const;
  const rollout = snapshot === null && input ? ({ kind: 'given', input } as const) : pinned;
  const resume = resumedBy !== null && { resume: { operationId: '', by: resumedBy } };
  const request = { rollout, coordinator, deadlineAtMs, site, searchAttributes, ...resume };
  const state = new ClusterState(request, nowMs);
  if (input !== null) takeRollout(state, input);
  // Before the configuration is read, `stages` is not restored, because the inbox already has the
  // orders that were queued there.
  if (found) takeFound(state, input === null ? without(found, ['stages']) : found);
  if (checkpoint.isAmended) noteAmended(state);
  if (checkpoint.isUnfollowed) noteUnfollowed(state);
  // A fleet may give the cluster's slot away during a handover, and then gives the cluster a new
  // slot.
  const mayLoseSlot = found === undefined && coordinator !== null && !checkpoint.isUnfollowed;
  if (checkpoint.needsSlot || mayLoseSlot) requireSlot(state);
  if (checkpoint.abandon !== null) requestAbandon(state, checkpoint.abandon);
  takeSigned(state, checkpoint);
  restoreInFlight(state, checkpoint);
  noteRestored(state, checkpoint);
  restore(state, checkpoint, found !== undefined);
  return state;
}

/**
 * Reads the run from the control store. This runs outside the loop, because restarting a stopped
 * member must not wait for the store.
 */
export async function readStored(state: ClusterState): Promise<void> {
  if (state.storing.stage !== 'reading' || state.takeover.answer !== undefined) return;
  await condition(() => state.rollout !== null);
  const input = rolloutOf(state);
  const { coordinator: fleet } = state.fleet;
  const request = { subject: workflowInfo().workflowId, id: input.rolloutId, input, fleet };
  noteAnswer(state, await untilStored(state, () => storeCalls().recallRun(request)));
  state.news += 1;
}

/** Applies the store's answer. This workflow's own requests are newer, and take precedence. */
export function takeOver(state: ClusterState, recalled: Recalled): void {
  const { request } = state;
  const { past, kept: stored, fleet, difference, version, decisions } = recalled;
  const isByFleet = request.rollout.kind === 'snapshot' && request.resume === undefined;
  const isNeeded = needsStore(state);
  const isOpenRun = difference === null && past?.endedMs === null;
  dropAnswer(state);
  noteRead(state, { version, firstStartedMs: isOpenRun ? past.firstStartedMs : undefined });
  // A fleet's pinned configuration replaces any other input that was stored under the same rollout
  // id.
  if (isNeeded && difference !== null && request.rollout.kind === 'given')
    return noteConflict(state, 'store', difference);
  if (isNeeded && difference === null) {
    if (stored?.kind === 'cluster' && past?.endedMs == null)
      restore(state, underOwnRequests(state, stored, isByFleet));
    const members = state.controls.amendment ?? rolloutOf(state).members;
    if (fleet !== null && !haveSameMembers(fleet, { members })) noteAmended(state);
    if (areFound(state)) continueDecisions(state);
  }
  takeDecisions(state, difference === null ? decisions : []);
}

/**
 * The stored checkpoint, with this workflow's throttle and members wherever they take precedence.
 */
function underOwnRequests(
  state: ClusterState,
  stored: KeptCluster,
  isByFleet: boolean,
): KeptCluster {
  const { bytesPerSecond, isThrottledAlone, amendment } = state.controls;
  const hasOwnLimit = wasRequested(state, 'throttle') || (isByFleet && !stored.isThrottledAlone);
  // A start from the inventory file has the current members. Other starts use the stored ones.
  const keepsMembers = isByFleet ? stored.isAmended : state.request.resume !== undefined;
  const isSame = !rolloutDifference(rolloutOf(state), stored.input);
  const input =
    keepsMembers && isSame && amendment === undefined ? stored.input : presentInput(state);
  return {
    ...stored,
    ...(hasOwnLimit && { bytesPerSecond, isThrottledAlone }),
    input,
    approvedBy: hasJoined(input.members, stored.input) ? null : stored.approvedBy,
  };
}

/**
 * Restores the rollout after a continue-as-new, a handover or a resume.
 * @param hasMembers the previous workflow has passed on the members' state
 */
function restore(
  state: ClusterState,
  kept: KeptCluster | ClusterCheckpoint,
  hasMembers = false,
): void {
  const { input, approvedBy } = kept;
  restoreTerms(state, kept.site);
  restoreSigned(state, kept.signed);
  throttleTo(state, kept.bytesPerSecond, kept.isThrottledAlone);
  restoreGates(state, kept.gateProgress);
  restoreRetries(state, kept.rescueRetries ?? 0);
  if (kept.mayBeUnhealthy === true) allowUnhealthy(state);
  const present = { members: state.members.map(({ spec }) => spec) };
  // Amend now, because the skips below may name a member that has joined.
  if (input && state.controls.amendment === undefined && !haveSameMembers(present, input)) {
    amend(state, input.members);
    if (state.fleet.coordinator !== null) noteAmended(state);
  }
  if (approvedBy !== null) addApproval(state, approvedBy);
  if (hasMembers) return;
  if (kept.transfer !== undefined) noteTransfer(state, kept.transfer);
  noteDecisions(state, kept);
  for (const member of state.members) {
    const { member: name } = member.spec;
    restoreDowntimes(member, kept.downtimes?.[name]);
    noteSize(member, member.checked.size ?? kept.members?.[name]?.size ?? null);
  }
  for (const { member: name, givenUp } of kept.skipped) {
    const member = memberNamed(state, name);
    if (member === undefined) continue;
    if (givenUp !== null) giveUpAsGone(member, givenUp);
    else if (canBeSkipped(member)) skipForOperator(member);
  }
  if (kept.rollback !== null && !rollsBackAll(state)) rollBack(state, null, kept.rollback);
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
      rollBack(state, member.spec.member, back);
  }
  obeyRollbacks(state);
}
