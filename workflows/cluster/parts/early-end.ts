/**
 * Whether the rollout may end without having migrated a member (blocked.ts). Its outcome is then
 * `partly`, and a fleet counts it as skipped. For single members, see member/removal.ts.
 */
import { waitRuleOf } from '../../../core/view/waits.ts';
import type { Reason } from './stages.ts';

export class EarlyEnd {
  /** A workflow with this id has requested a member's migration or a leadership transfer. */
  isTouched = false;
  /** Set while the cluster is unhealthy, unreachable or refused. */
  obstacle?: { readonly sinceMs: number; readonly reason: string };
  /** An operator has skipped the whole cluster in its fleet. */
  isSkippedInFleet = false;
  /** A record showed an open migration, and is read again at this time. */
  notBeforeMs?: number;
  /**
   * Why the rollout ends early, once that is decided: no member was touched, or the group is gone.
   */
  reason?: string;
}

type Whole = { readonly earlyEnd: EarlyEnd };

export function noteTouched({ earlyEnd }: Whole): void {
  earlyEnd.isTouched = true;
}

/**
 * Notes whether the wait is an obstacle. Consecutive obstacles share the first one's start time.
 */
export function noteWait({ earlyEnd }: Whole, { kind, reason }: Reason, nowMs: number): void {
  if (waitRuleOf(kind).deadline === 'skips-untouched')
    earlyEnd.obstacle = { sinceMs: nowMs, ...earlyEnd.obstacle, reason };
  else delete earlyEnd.obstacle;
}

export function forgetObstacle({ earlyEnd }: Whole): void {
  delete earlyEnd.obstacle;
}

export function noteSkippedInFleet({ earlyEnd }: Whole): void {
  earlyEnd.isSkippedInFleet = true;
}

export function postponeEarlyEnd({ earlyEnd }: Whole, untilMs: number): void {
  earlyEnd.notBeforeMs = untilMs;
}

export function endEarly({ earlyEnd }: Whole, reason: string): void {
  earlyEnd.reason = reason;
}
