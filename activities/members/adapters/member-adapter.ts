/** The interface through which an agent queries its own member of a Raft group. */
import type { ReplicaName } from '../../../core/ids.ts';
import type { RaftView } from '../../../core/raft/raft-view.ts';

/** Each call returns or fails within 5 s. Concurrent callers are allowed. */
export interface MemberAdapter {
  /** @throws Error whose message says why there is no answer: "it did not answer within 4 s" */
  view(): Promise<RaftView>;
  /**
   * The view with `healthy` for each member, for a migration that can ask no other agent. Absent
   * if the adapter can tell no more than {@link view} does.
   */
  viewWithPeers?(): Promise<RaftView>;
  /** Null if this member cannot transfer its leadership on request. */
  readonly transferLeadership: TransferLeadership | null;
}

/**
 * Requests that this member, the leader, transfer its leadership to the member with the raft id
 * `to`. Resolves when the request is made, not when the transfer is done.
 * @throws Error whose message gives the reason; CannotTransfer if a retry is useless
 */
export type TransferLeadership = (to: string) => Promise<void>;

/** The member's program has no way to transfer its leadership. */
export class CannotTransfer extends Error {}

/** Thrown instead of a view: the member runs no Raft until an operator unseals it. */
export class Sealed extends Error {}

/** Returns null if no adapter is configured for the member. */
export type MemberAdapters = (replica: ReplicaName) => MemberAdapter | null;
