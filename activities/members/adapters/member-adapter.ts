/** Asks the agent's own member of a Raft group for its state. */
import type { ReplicaName } from '../../../core/ids.ts';
import type { RaftView } from '../../../core/raft/raft-view.ts';

/** Each call answers, or fails, within 5 s. May be used by several callers at once. */
export interface MemberAdapter {
  /** @throws Error whose message says why there is no answer: "it did not answer within 4 s" */
  view(): Promise<RaftView>;
  /** Null: this member cannot transfer its leadership on request. */
  readonly transferLeadership: TransferLeadership | null;
}

/**
 * Asks the leader, which is this member, to transfer its leadership to the member with the raft id
 * `to`. Resolves when it was asked, not when it is done. @throws Error whose message says why not
 */
export type TransferLeadership = (to: string) => Promise<void>;

/** Null: nothing says how this member is asked. */
export type MemberAdapters = (replica: ReplicaName) => MemberAdapter | null;
