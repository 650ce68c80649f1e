/** Whether a member was taken out of the rollout by name. The control store keeps that. */
import type { Reasoned } from '../../messages.ts';

export class Removal {
  /** It had no migration in progress, and stays in its group (`cluster skip`). */
  isSkippedByOperator = false;
  /** It has left its group or was rebuilt, so its migration is abandoned (departures.ts). */
  givenUpAsGone?: Reasoned;
  /** The last request to give it up has found it rebuilt, and still in its group. */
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
