/**
 * The three state machines of a cluster rollout: its lifecycle, its direction and its preflight.
 * invariants.ts says which combinations are possible. Pure.
 */
import type {
  ClusterOrder,
  Passing,
  Reasoned,
  RolloutOutcome,
  RolloutWaiting,
} from '../../messages.ts';

/** The reason for a wait, without its time. */
export type Reason = Omit<RolloutWaiting, 'sinceMs'>;

/** unread → finding → migrating → recording → ended. An abandon skips to `recording`. */
export type Lifecycle =
  /**
   * The pinned configuration has not been read yet. Orders wait, because their audit lines must
   * name the rollout.
   */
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

export type RequestedRollback = Reasoned & Passing;

/** A cancelled rollback returns to `forward`. */
export type Direction =
  | { readonly is: 'forward' }
  /** Individual members roll back. `decision` is the latest such request. */
  | { readonly is: 'member-back'; readonly decision: RequestedRollback }
  /** All members roll back once they are found. */
  | { readonly is: 'back-once-found'; readonly decision: RequestedRollback }
  | { readonly is: 'all-back'; readonly decision: RequestedRollback };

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

export class Stages {
  lifecycle: Lifecycle = { is: 'unread', early: [] };
  direction: Direction = { is: 'forward' };
  preflight: Preflight = { is: 'due' };
}

type Whole = { readonly stages: Stages };

/** Whether the outcome is decided. */
export function isOver({ stages: { lifecycle } }: Whole): boolean {
  return lifecycle.is === 'recording' || lifecycle.is === 'ended';
}

/** Whether the rollout knows how an interrupted workflow has left its members. */
export function areFound({ stages: { lifecycle } }: Whole): boolean {
  return 'wereFound' in lifecycle ? lifecycle.wereFound : lifecycle.is === 'migrating';
}

/** Null until the outcome is in the audit log. */
export function outcomeOf({ stages: { lifecycle } }: Whole): RolloutOutcome | null {
  return lifecycle.is === 'ended' ? lifecycle.outcome : null;
}

export function endReasonOf({ stages: { lifecycle } }: Whole): string | null {
  return 'reason' in lifecycle ? lifecycle.reason : null;
}

export function queueUntilRead({ stages }: Whole, order: ClusterOrder): void {
  if (stages.lifecycle.is === 'unread')
    stages.lifecycle = { is: 'unread', early: [...stages.lifecycle.early, order] };
}

export function becomeFinding({ stages }: Whole): void {
  stages.lifecycle = { is: 'finding', hasAsked: false, away: [] };
}

/** Updates the progress of the search for members. Does nothing once the members are found. */
export function noteFinding({ stages }: Whole, news: Partial<Omit<Finding, 'is'>>): void {
  if (stages.lifecycle.is === 'finding') stages.lifecycle = { ...stages.lifecycle, ...news };
}

export function becomeMigrating({ stages }: Whole): void {
  stages.lifecycle = { is: 'migrating' };
}

export function becomeRecording(state: Whole, reason: string | null): void {
  state.stages.lifecycle = { is: 'recording', reason, wereFound: areFound(state) };
}

export function becomeEnded({ stages }: Whole, outcome: RolloutOutcome): void {
  if (stages.lifecycle.is === 'recording')
    stages.lifecycle = { ...stages.lifecycle, is: 'ended', outcome };
}

/** The latest request for a rollback, of one member or of all. */
export function rollbackOf({ stages: { direction } }: Whole): RequestedRollback | null {
  return direction.is === 'forward' ? null : direction.decision;
}

export function rollsBackAll({ stages: { direction } }: Whole): boolean {
  return direction.is === 'all-back' || direction.is === 'back-once-found';
}

export function turnAllBack(state: Whole, decision: RequestedRollback): void {
  state.stages.direction = areFound(state)
    ? { is: 'all-back', decision }
    : { is: 'back-once-found', decision };
}

/**
 * Records the rollback of a single member. Until the members are found, only that member's state
 * keeps the decision.
 */
export function turnMemberBack(state: Whole, decision: RequestedRollback): void {
  if (areFound(state))
    state.stages.direction = { is: rollsBackAll(state) ? 'all-back' : 'member-back', decision };
}

export function turnForward({ stages }: Whole): void {
  stages.direction = { is: 'forward' };
}

/** Makes the preflight due, even if it has passed. */
export function requirePreflight({ stages }: Whole): void {
  stages.preflight = { is: 'due' };
}

/** Makes the preflight due again, unless it has passed. */
export function repeatPreflight(state: Whole): void {
  if (state.stages.preflight.is !== 'passed') requirePreflight(state);
}

export function endPreflight({ stages }: Whole, result: Exclude<Preflight, { is: 'due' }>): void {
  stages.preflight = result;
}

/** The command that removes the preflight's obstacle, if one is known. */
export function preflightCommand({ stages: { preflight } }: Whole): string | undefined {
  return preflight.is === 'waiting' ? preflight.next : undefined;
}
