/** The locks that a migration holds while its member is at risk: of all groups in its process. */
import { condition, ParentClosePolicy, startChild, workflowInfo } from '@temporalio/workflow';

import { contractVersion, groupLeaseWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { whyNotServing } from '../../core/raft/stop-verdict.ts';
import { heldAgainMs } from '../group/next-action.ts';
import type { groupLease } from '../group/workflow.ts';
import { acquireLeaseSignal, releaseLeaseSignal, type LeaseRequest } from '../messages.ts';
import type { AgentCalls } from '../shared/agent-calls.ts';
import { signalTo, type Outbox } from '../shared/outbox.ts';
import type { ReplicaActions } from './action.ts';
import { readNode } from './node-checks.ts';
import { foundRecord } from './ownership.ts';
import type { ReplicaState } from './state.ts';
import { mayBeAsked } from './stop-rules.ts';

/**
 * Limits the attempts to signal a lock's workflow, which may end between a start and the signal.
 */
const tries = 10;

/** The context of a migration. */
export interface LockRun {
  readonly state: ReplicaState;
  readonly outbox: Outbox;
  readonly calls: AgentCalls;
}

/** A live replica's process keeps running, so it puts no other group at risk. */
export async function findGroups({ state, calls }: LockRun): Promise<void> {
  const { locks, machine, input, view } = state;
  const { replica } = input;
  if ((view?.mode ?? machine.mode) === 'live') {
    locks.groups = [replica.cluster];
    return;
  }
  const request = { contractVersion, agentId: machine.agentId, replica, withHosted: true } as const;
  const { sharesProcessWith, hasAdapter } = await calls.ask.readMember(request);
  if (hasAdapter !== undefined) state.node.hasAdapter = hasAdapter;
  const others = sharesProcessWith.map(({ cluster }) => cluster);
  locks.groups = [...new Set([replica.cluster, ...others])].toSorted();
  // The store's last answer does not cover a group that is new.
  if (locks.groups.some((one) => !(locks.known ?? [replica.cluster]).includes(one)))
    state.freezes.askedMs = 0;
  locks.known = locks.groups;
}

export async function requestLock(
  run: LockRun,
  { group, isForAbsent }: ReplicaActions['request-lock'],
): Promise<void> {
  const { locks, input, rollout, view, machine } = run.state;
  const known = locks.held.find((lock) => lock.group === group);
  locks.requests += known === undefined ? 1 : 0;
  const requestId = known?.requestId ?? `${workflowInfo().runId}/${locks.requests}`;
  const asked = { group, requestId, requestedMs: Date.now(), isGranted: false, reason: null };
  locks.held = [
    ...locks.held.filter((lock) => lock !== known),
    { ...asked, ...(isForAbsent && { isForAbsent }) },
  ];
  const phase = (view ?? foundRecord(machine))?.phase ?? 'ended';
  const isBeginning =
    (phase === 'ended' || phase === 'stop') && run.state.decided.rollback === null;
  const isChecked = rollout.coordinator !== null && group === input.replica.cluster;
  await ask(run, group, {
    requestId,
    ...(isBeginning && (isForAbsent || isChecked) && { passesRejoining: true }),
    ...(!isBeginning && isForAbsent && { standalone: true }),
  });
}

/** Periodically confirms the locks that it holds, until the workflow ends. */
export async function keepLocks(run: LockRun): Promise<never> {
  const { locks } = run.state;
  const granted = () => locks.held.filter(({ isGranted }) => isGranted);
  for (;;) {
    await condition(() => granted().length > 0);
    if (await condition(() => granted().length === 0, heldAgainMs)) continue;
    for (const { group, requestId } of granted()) {
      // It was released while the other locks were being confirmed.
      if (!granted().some((lock) => lock.requestId === requestId)) continue;
      await ask(run, group, { requestId, isHeld: true });
    }
  }
}

/** A node that does not serve yet keeps the locks, even after this workflow has ended (AVAIL-1). */
export async function releaseLocks(run: LockRun): Promise<void> {
  const { state, outbox } = run;
  const { locks, input, view } = state;
  const granted = [...locks.held.filter(({ isGranted }) => isGranted), ...locks.stale];
  if (granted.length > 0 && view !== null && mayBeAsked(state) && !(await serves(run))) {
    for (const { group, requestId } of granted) {
      await ask(run, group, { requestId: `${requestId}/node`, isHeld: true, isRejoining: true });
    }
  }
  const holder = replicaWorkflowId(input.replica);
  const released = [...locks.held, ...locks.stale];
  Object.assign(locks, { held: [], stale: [], groups: null });
  for (const { group, requestId } of released) {
    await outbox.send(groupLeaseWorkflowId(group), releaseLeaseSignal, { holder, requestId });
  }
}

async function serves(run: LockRun): Promise<boolean> {
  const nodeStatus = await readNode(run).catch(() => null);
  return nodeStatus !== null && (!nodeStatus.hasAdapter || whyNotServing(nodeStatus) === null);
}

/** Sent in order, so that no release is overtaken by an earlier request. */
function ask(
  { state, outbox }: LockRun,
  group: string,
  of: Pick<LeaseRequest, 'requestId'> & Partial<LeaseRequest>,
): Promise<void> {
  const { input, machine } = state;
  const { migrationId, replica, host, standalone } = input;
  const request: LeaseRequest = {
    holder: replicaWorkflowId(replica),
    migrationId,
    replica,
    host,
    agentId: machine.agentId ?? '',
    standalone: standalone !== null,
    ...of,
  };
  return outbox.inTurn(groupLeaseWorkflowId(group), async () => {
    for (let i = 0; i < tries; i += 1) {
      if (await signalTo(groupLeaseWorkflowId(group), acquireLeaseSignal, request)) return;
      await startLock(group);
    }
  });
}

/**
 * The reuse policy that succeeds shows how the previous run ended: by itself, when nobody held the
 * lock, or by a failure or an operator, so that its holders are unknown.
 */
async function startLock(group: string): Promise<void> {
  const starts = [
    { workflowIdReusePolicy: 'REJECT_DUPLICATE', isUnsure: false },
    { workflowIdReusePolicy: 'ALLOW_DUPLICATE_FAILED_ONLY', isUnsure: true },
    { workflowIdReusePolicy: 'ALLOW_DUPLICATE', isUnsure: false },
  ] as const;
  for (const { workflowIdReusePolicy, isUnsure } of starts) {
    const started = startChild<typeof groupLease>('groupLease', {
      workflowId: groupLeaseWorkflowId(group),
      args: [{ group, isUnsure }],
      parentClosePolicy: ParentClosePolicy.ABANDON,
      workflowIdReusePolicy,
    });
    if ((await started.catch(() => null)) !== null) return;
  }
}
