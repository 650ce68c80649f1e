/**
 * The decisions of operators, the rollout or the migration itself that have not been carried out
 * yet.
 */
import type { ProofName } from '../../../activities/messages/migration.ts';
import type { Decision } from '../../../core/decisions/decision.ts';
import type { Loss } from '../../../core/migration/losses.ts';
import type { Reasoned } from '../../messages.ts';

export interface Requested extends Reasoned {
  /** The request is an order of the rollout, and the rollout stores it. */
  readonly isOrdered?: true;
}

export interface Acceptance extends Reasoned {
  readonly loss: Loss;
}

export interface Approval extends ProofName {
  readonly by: string;
  /** The end of the window for which the approval was given. */
  readonly untilMs: number;
  /** Set by a rollout. After this time, the cutover needs another check of the group. */
  readonly checkedUntilMs?: number;
}

export class Decided {
  approval: Approval | null = null;
  /** Why the last approval expired unused. */
  expired: string | null = null;
  rollback: Requested | null = null;
  /** The request to cancel a rollback. */
  forward: Reasoned | null = null;
  /** The loss that an operator has accepted, until the machine has recorded it. */
  acceptance: Acceptance | null = null;
  complete: Requested | null = null;
  abandon: Decision<'abandoned'> | null = null;
  /** The workflow was cancelled after the cutover. */
  cancelled = false;
}

type Whole = { readonly decided: Decided };
type Name = Exclude<keyof Decided, 'expired' | 'cancelled'>;

/** Records a decision, replacing any earlier decision of that kind. */
export function decide<One extends Name>({ decided }: Whole, name: One, given: Decided[One]): void {
  decided[name] = given;
  if (name === 'approval') decided.expired = null;
}

/** Records a decision, unless there is already a decision of that kind. */
export function decideFirst<One extends Name>(state: Whole, name: One, given: Decided[One]): void {
  if (state.decided[name] === null) decide(state, name, given);
}

export function withdraw({ decided }: Whole, ...names: Name[]): void {
  for (const name of names) decided[name] = null;
}

export function expireApproval({ decided }: Whole, reason: string): void {
  decided.approval = null;
  decided.expired = reason;
}

export function noteCancelled({ decided }: Whole, cancelled: boolean): void {
  decided.cancelled = cancelled;
}
