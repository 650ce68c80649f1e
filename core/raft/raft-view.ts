/** A Raft member's own report of its state and its group. Pure. */

export type RaftRole = 'leader' | 'follower' | 'learner' | 'candidate' | 'unknown';

/** Indexes and terms: decimal strings (u64). */
export interface RaftView {
  /** The id of the member that answered; absent if its adapter does not report it. */
  readonly raftId?: string;
  /** A witness votes, but does not keep the payloads of entries, and so must never lead. */
  readonly witness?: boolean;
  readonly role: RaftRole;
  readonly term: string;
  /** Raft id of the leader it follows, itself included; null if it knows of none. */
  readonly leader: string | null;
  readonly commitIndex: string;
  readonly appliedIndex: string;
  readonly lastIndex: string;
  /** The latest configuration that it has. */
  readonly members: readonly {
    readonly raftId: string;
    readonly voter: boolean;
    readonly witness?: boolean;
  }[];
  /** Whether that configuration is not committed yet. */
  readonly changePending: boolean;
}
