/** The rollout's progress in handling a member's failure. */

export class FailureHandling {
  /** The failure policy has been applied. */
  isHandled = false;
  /** The member is retried once its workflow has ended. */
  wantsRetry = false;
  /**
   * The start time of the last failure that was resumed. Reports that still name that failure are
   * outdated.
   */
  resumedMs?: number;
}

type Whole = { readonly failure: FailureHandling };

export function markHandled({ failure }: Whole, isHandled: boolean): void {
  failure.isHandled = isHandled;
}

export function retryAfterEnd({ failure }: Whole, wantsRetry: boolean): void {
  failure.wantsRetry = wantsRetry;
}

export function noteResumedFailure({ failure }: Whole, sinceMs: number): void {
  failure.resumedMs = sinceMs;
}

export function forgetResume({ failure }: Whole): void {
  delete failure.resumedMs;
}
