/** The terms of a rescue (AVAIL-6). They are part of no input, so no digest depends on them. */

/** How long a rollout's stopped member waits for its workflow, or for the cutover's permission. */
export const defaultRescueSeconds = 300;

/** Stands for the operator in the journal when a member has given up waiting for its rollout. */
export const waitingMember = 'the waiting migration';

/** The wait before a failed start is repeated (AVAIL-7). */
export const firstRepeatMs = 15_000;

export function nextRepeatMs(lastMs: number): number {
  return Math.min(5 * 60_000, 2 * lastMs);
}
