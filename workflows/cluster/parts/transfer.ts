/** The leadership transfers that the rollout has requested (step-downs.ts). */

/** The last leadership transfer that was requested. */
export interface LastTransfer {
  readonly atMs: number;
  /** The leader at that time; absent before the first request. */
  readonly from?: string;
  /** Why the request failed. */
  readonly problem: string | null;
  /** That leader has no way to transfer its leadership. */
  readonly isImpossible?: boolean;
  /** Absent after a resume has reset the count. */
  readonly round?: TransferRound | undefined;
}

/** The requests to one leader before one stop (step-downs.ts). */
export interface TransferRound {
  readonly isRollback: boolean;
  readonly requests: number;
  /** How many of the requests before the last one made the leader step down. */
  readonly stepDowns: number;
  /** The Raft term just before the last request. */
  readonly term: string;
  readonly isHeld?: boolean;
}

type Whole = { transfer: LastTransfer };

export function noteTransfer(state: Whole, transfer: LastTransfer): void {
  state.transfer = transfer;
}

export function holdLeader(state: Whole): void {
  const { round } = state.transfer;
  state.transfer = { ...state.transfer, round: round && { ...round, isHeld: true } };
}

/** A resume allows two more step-downs, unless the leader may now be stopped instead. */
export function releaseLeader(state: Whole, mayBeStopped: boolean): void {
  const { round, ...transfer } = state.transfer;
  if (round?.isHeld !== true) return;
  state.transfer = mayBeStopped ? { ...transfer, round: { ...round, isHeld: false } } : transfer;
}
