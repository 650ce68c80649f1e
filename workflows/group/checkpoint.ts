/**
 * A lock's checkpoint (OPS-24). The next workflow checks the holders, and answers the queued
 * requests.
 */
import type { LockCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import { GroupState } from './next-action.ts';

export function checkpointOf(state: GroupState): LockCheckpoint {
  const { group, holders, queue, sureAtMs, departed, inbox } = state;
  return { checkpoint: 1, kind: 'lock', inbox, group, holders, queue, sureAtMs, departed };
}

export function stateFrom(checkpoint: LockCheckpoint, nowMs: number): GroupState {
  const { group, holders, queue, sureAtMs, departed, inbox } = checkpoint;
  const idleSinceMs = holders.length + queue.length === 0 ? nowMs : null;
  const restored = { holders, queue, sureAtMs, departed, inbox, idleSinceMs };
  return Object.assign(new GroupState({ group }, nowMs), restored);
}
