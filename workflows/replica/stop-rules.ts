/**
 * The rules of next-action.ts that keep a migration from costing its group the quorum. Pure.
 *
 * The group is checked before the lock is requested, and again if that took any time. A migration
 * that the check refuses holds no lock, because the rollback of another member may be what the
 * group needs.
 */
import { isNodeDown } from '../../core/phases.ts';
import { refusalsText } from '../../core/raft/stop-verdict.ts';
import { waitFor } from '../shared/actions.ts';
import type { ReplicaAction } from './action.ts';
import { foundRecord } from './ownership.ts';
import { isSoaking, modeOf, phaseOf, type ReplicaState } from './state.ts';

/** A request is repeated after this time, because a terminated lock workflow forgets its queue. */
const requestAgainMs = 15 * 60_000;

/** A wait for a lock that is granted within this time is not reported. */
const atOnceMs = 5_000;

/** An answer about the node or its group expires after this time. */
const freshMs = 5_000;

/** Null once the node may be stopped, and its groups are locked (AVAIL-1, AVAIL-2). */
export function untilSpared(
  state: ReplicaState,
  { nowMs, isRollback }: { readonly nowMs: number; readonly isRollback: boolean },
): ReplicaAction | null {
  if (!needsVerdict(state, isRollback)) return untilLocked(state, nowMs);
  const { node, locks, waiting, soak } = state;
  const { verdict } = node;
  const check = { do: 'check-stop', isRollback } as const;
  // `find-groups` also finds out whether the node has a status adapter for the check.
  if (node.hasAdapter === undefined && locks.groups === null) return { do: 'find-groups' };
  if (verdict === undefined) return check;
  const againMs = askAgainMs(verdict.atMs, waiting?.sinceMs);
  if (verdict.refusals.length > 0) {
    if (locks.held.length > 0) return { do: 'release-locks' };
    const reason = `the group cannot spare this node now: ${refusalsText(verdict.refusals)}`;
    const remedy = isRollback
      ? 'repair or unseal the other voters; if this node is the problem, stop it yourself, and it is rolled back at once'
      : 'repair or unseal the other voters; a migration that is started with --standalone does not wait';
    return nowMs >= againMs ? check : waitFor({ kind: 'lease', reason, remedy }, againMs);
  }
  // Without an adapter, the agent has only seen that no process has the files open.
  const needsProbe = verdict.isAbsent && node.hasAdapter !== true && soak.failures === 0;
  const isForAbsent = verdict.isAbsent && !needsProbe;
  if (!isForAbsent && locks.held.some((lock) => lock.isForAbsent)) return { do: 'release-locks' };
  const locking = nextLockAction(state, { nowMs, isForAbsent });
  if (locking?.do !== 'wait') return locking ?? (nowMs >= verdict.atMs + freshMs ? check : null);
  if (locking.waiting === null) return locking;
  const isUnprobed = needsProbe && isSoaking(state) && (soak.probedMs ?? 0) < verdict.atMs;
  if (isUnprobed) return { do: 'probe' };
  // The node may die while it waits.
  const untilMs = Math.min(againMs, locking.untilMs ?? Infinity);
  return nowMs >= againMs ? check : { ...locking, untilMs };
}

/** A rollout checks the group itself before its members go forward. */
function needsVerdict(state: ReplicaState, isRollback: boolean): boolean {
  const { input, node, rollout } = state;
  if (input.standalone !== null || node.isVouchedFor) return false;
  if (isRollback) return true;
  return !rollout.isMember && rollout.coordinator === null && node.hasAdapter !== false;
}

/** Null once the groups are locked. A node that the migration has stopped waits for nobody. */
export function untilLocked(state: ReplicaState, nowMs: number): ReplicaAction | null {
  const phase = foundRecord(state.machine)?.phase ?? phaseOf(state);
  const isForAbsent = isNodeDown(modeOf(state), phase);
  return nextLockAction(state, { nowMs, isForAbsent });
}

/**
 * Locks the groups that lose a voter while this member is at risk; null once all are locked. In the
 * order of their names, so that no two migrations wait for each other.
 */
function nextLockAction(
  { locks }: ReplicaState,
  { nowMs, isForAbsent }: { readonly nowMs: number; readonly isForAbsent: boolean },
): ReplicaAction | null {
  if (locks.groups === null) return { do: 'find-groups' };
  for (const group of locks.groups) {
    const lock = locks.held.find((one) => one.group === group);
    if (lock?.isGranted === true) continue;
    const againMs = (lock?.requestedMs ?? 0) + requestAgainMs;
    if (lock === undefined || nowMs >= againMs || (isForAbsent && !lock.isForAbsent)) {
      return { do: 'request-lock', group, ...(isForAbsent && { isForAbsent }) };
    }
    const shownMs = lock.requestedMs + atOnceMs;
    if (lock.reason === null && nowMs < shownMs) return waitFor(null, shownMs);
    const reason =
      lock.reason === null
        ? `requesting the lock of group ${group}`
        : `another voter is at risk: ${lock.reason}`;
    const remedy = 'wait until that voter serves again; see its status';
    return waitFor({ kind: 'lease', reason, remedy }, againMs);
  }
  return null;
}

/** When a node that was found sealed is asked again; Infinity for any other. */
export function sealCheckMs({ node: { seal, readMs = 0 } }: ReplicaState): number {
  return seal === undefined ? Infinity : askAgainMs(readMs, seal.sinceMs);
}

/** A sealed server has not read its target yet, so it keeps its source (AVAIL-1). */
export function untilUnsealed(state: ReplicaState, nowMs: number): ReplicaAction | null {
  const { seal, readMs = 0 } = state.node;
  if (!mayBeAsked(state)) return null;
  if (seal === undefined) return nowMs < readMs + freshMs ? null : { do: 'read-node' };
  if (nowMs >= sealCheckMs(state)) return { do: 'read-node' };
  const reason = `the source is kept until the node serves: ${seal.reason}`;
  return waitFor({ kind: 'soak', reason, remedy: 'unseal it, or roll back' }, sealCheckMs(state));
}

/** Whether the node is one that the migration restarts, and that can say if it serves again. */
export function mayBeAsked(state: ReplicaState): boolean {
  return modeOf(state) !== 'live' && state.node.hasAdapter !== false;
}

/** When a question is repeated: after a tenth of the wait so far, within 2 and 60 seconds. */
export function askAgainMs(askedMs: number, sinceMs = askedMs): number {
  return askedMs + Math.min(60_000, Math.max(2_000, Math.round((askedMs - sinceMs) / 10)));
}
