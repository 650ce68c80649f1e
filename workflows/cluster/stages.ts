/**
 * The three state machines of a cluster rollout: its lifecycle, its direction and its preflight.
 * invariants.ts says which combinations are possible. Pure.
 */
import type { ClusterOrder, Decision, RolloutOutcome, RolloutWaiting } from '../messages.ts';

/** The reason for a wait, without its time. */
export type Reason = Omit<RolloutWaiting, 'sinceMs'>;

/** unread → finding → migrating → recording → ended. An abandon skips to `recording`. */
export type Lifecycle =
  /** The pinned configuration is not read. Orders wait, because audit lines name the rollout. */
  | { readonly is: 'unread'; readonly early: readonly ClusterOrder[] }
  | Finding
  | { readonly is: 'migrating' }
  /** The outcome is decided, and is being written to the audit log. No request is accepted. */
  | ({ readonly is: 'recording' } & Closing)
  | ({ readonly is: 'ended'; readonly outcome: RolloutOutcome } & Closing);

/** The rollout looks for the migrations of an earlier run. */
export interface Finding {
  readonly is: 'finding';
  /** True once every record is read, so that only the migrations' reports are missing. */
  readonly hasAsked: boolean;
  /** The machines that have not reported their members' records. */
  readonly away: readonly { readonly host: string; readonly reason: string }[];
}

interface Closing {
  readonly reason: string | null;
  /** True if the rollout had reached `migrating`. */
  readonly wereFound: boolean;
}

/** A cancelled rollback returns to `forward`. */
export type Direction =
  | { readonly is: 'forward' }
  /** Single members roll back, and `decision` is the latest request for one. */
  | { readonly is: 'member-back'; readonly decision: Decision }
  /** All members roll back once they are found. `pauses` is the pause count at the request. */
  | { readonly is: 'back-once-found'; readonly decision: Decision; readonly pauses: number }
  | { readonly is: 'all-back'; readonly decision: Decision };

/** The checks of all pending members, before one of them begins. */
export type Preflight =
  | { readonly is: 'due' }
  /** An obstacle may go away by itself, so the checks are repeated at `untilMs`. */
  | {
      readonly is: 'waiting';
      readonly waiting: Reason;
      readonly untilMs: number;
      readonly next?: string;
    }
  /** The checks are repeated only at an operator's request. */
  | { readonly is: 'failed'; readonly waiting: Reason }
  | { readonly is: 'passed' };

export interface Stages {
  lifecycle: Lifecycle;
  direction: Direction;
  preflight: Preflight;
}

/** Whether the outcome is decided. */
export function isOver({ lifecycle }: Stages): boolean {
  return lifecycle.is === 'recording' || lifecycle.is === 'ended';
}

/** Whether the rollout knows how an earlier run has left its members. */
export function areFound({ lifecycle }: Stages): boolean {
  return 'wereFound' in lifecycle ? lifecycle.wereFound : lifecycle.is === 'migrating';
}

/** Null until the outcome is in the audit log. */
export function outcomeOf({ lifecycle }: Stages): RolloutOutcome | null {
  return lifecycle.is === 'ended' ? lifecycle.outcome : null;
}

export function endReasonOf({ lifecycle }: Stages): string | null {
  return 'reason' in lifecycle ? lifecycle.reason : null;
}

/** Changes nothing once the members are found. */
export function noteFinding(state: Stages, news: Partial<Omit<Finding, 'is'>>): void {
  if (state.lifecycle.is === 'finding') state.lifecycle = { ...state.lifecycle, ...news };
}

/** The latest request for a rollback, of one member or of all. */
export function rollbackOf({ direction }: Stages): Decision | null {
  return direction.is === 'forward' ? null : direction.decision;
}

export function rollsBackAll({ direction }: Stages): boolean {
  return direction.is === 'all-back' || direction.is === 'back-once-found';
}

/** Makes a preflight that has met an obstacle due again. */
export function repeatPreflight(state: Stages): void {
  if (state.preflight.is !== 'passed') state.preflight = { is: 'due' };
}

/** The command that removes the preflight's obstacle, if one is known. */
export function preflightCommand({ preflight }: Stages): string | undefined {
  return preflight.is === 'waiting' ? preflight.next : undefined;
}
