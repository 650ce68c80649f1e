/**
 * Whether a member was explicitly removed from the rollout. The control store keeps the removal.
 */
import type { Reasoned } from '../../messages.ts';

export class Removal {
  /**
   * An operator skipped the member (`cluster skip`). The member had no migration in progress, and
   * stays in its group.
   */
  isSkippedByOperator = false;
  /**
   * The member has left its group or was rebuilt, so its migration is abandoned (departures.ts).
   */
  givenUpAsGone?: Reasoned;
  /**
   * The last request to give the member up found that it was rebuilt, and is still in its group.
   */
  isRebuilt = false;
}

type Whole = { readonly removal: Removal };

export function isGone({ removal }: Whole): boolean {
  return removal.givenUpAsGone !== undefined;
}

export function noteSkippedByOperator({ removal }: Whole): void {
  removal.isSkippedByOperator = true;
}

export function giveUpAsGone({ removal }: Whole, decision: Reasoned): void {
  removal.givenUpAsGone = decision;
}

export function noteRebuilt({ removal }: Whole, isRebuilt: boolean): void {
  removal.isRebuilt = isRebuilt;
}
