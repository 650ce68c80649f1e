/** A Raft member's own report of its state and its group. Pure. */
import type { ProgramName } from './programs.ts';

export type RaftRole = 'leader' | 'follower' | 'learner' | 'candidate' | 'unknown';

/** Why a member certainly does not vote. Only its own agent can tell. */
export type Absence = 'sealed' | 'no-process';

/** Indexes and terms: decimal strings (u64). */
export interface RaftView {
  /** The member's program. Set by the adapter of a program whose groups have rules of their own. */
  readonly program?: ProgramName;
  /** The id of the member that answered; absent if its adapter does not report it. */
  readonly raftId?: string;
  /** A witness votes, but does not keep the payloads of entries, and so must never lead. */
  readonly witness?: boolean;
  readonly role: RaftRole;
  /** The member's term. It is `0` for all members of a program that reports none. */
  readonly term: string;
  /** Raft id of the leader it follows, itself included; null if it knows of none. */
  readonly leader: string | null;
  readonly commitIndex: string;
  readonly appliedIndex: string;
  readonly lastIndex: string;
  /** The latest configuration that it has. */
  readonly members: readonly {
    readonly raftId: string;
    /** What operators call it, if that is not its id. */
    readonly name?: string | undefined;
    readonly voter: boolean;
    readonly witness?: boolean;
    /** The leader's own rating of that member, if its program has one. */
    readonly healthy?: boolean;
  }[];
  /** Whether that configuration is not committed yet. */
  readonly changePending: boolean;
  /** The size that the group was set up with, if it has fewer members now. */
  readonly expectedVoters?: number;
}
