/** The messages about a member of a Raft group, as its own agent finds it. */
import type { ReplicaName } from '../../core/ids.ts';
import type { Absence, RaftView } from '../../core/raft/raft-view.ts';
import type { Signed } from '../../core/signed-orders.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { Addressee, BindingView } from './migration.ts';

/** The state of the member on the agent's own machine. */
export interface MemberAnswer {
  /** Null if the adapter got no response; `problem` gives the reason. */
  readonly raft: RaftView | null;
  readonly problem: string | null;
  /** Set if the agent has confirmed that the member does not vote (AVAIL-2). */
  readonly absence?: Absence;
  /** Its replica was deleted on purpose, or its service has requested that (CUT-24). */
  readonly isDeleted?: true;
  /** Absent from earlier releases. */
  readonly hasAdapter?: boolean;
  /** The member's binding record, or null if it has none. */
  readonly binding: BindingView | null;
  /** Other replicas that stop when its process does. */
  readonly sharesProcessWith: readonly ReplicaName[];
  /** If the request has a challenge, and the machine a key (members/signed-answers.ts). */
  readonly signature?: string;
}

/** Includes the agent's uuid if that is pinned. */
export interface MemberRequest extends Omit<Addressee, 'agentId'> {
  readonly agentId: string | null;
  /** Asks for the health of its peers too, as far as this machine can find it. */
  readonly withPeers?: true;
  /** Adds those of `hostedReplicas` to `sharesProcessWith`. There may be hundreds. */
  readonly withHosted?: true;
  /** The member's storage, in case it has no record yet. */
  readonly storage?: InstanceUris;
  /** Asks for a signed answer. */
  readonly challenge?: string;
}

export interface TransferRequest extends MemberRequest, Signed {
  /** The rollout whose order allows it. */
  readonly rolloutId?: string;
  /** Raft id of the member that is to lead. */
  readonly to: string;
}
