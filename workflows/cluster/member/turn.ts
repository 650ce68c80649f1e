/** What a member has reported of its rollback, from which the rollout learns of a cancel. */

export class Turn {
  /** `cancelled`: it has stopped a rollback that the rollout had decided. */
  is: 'forward' | 'back' | 'cancelled' = 'forward';
  /** The last cancel that it has reported. */
  cancelledMs = 0;
}

type Whole = { readonly turn: Turn };

export function noteTurn({ turn }: Whole, is: Turn['is']): void {
  turn.is = is;
}

/** @returns whether the cancel is newer than the last known one */
export function noteCancel({ turn }: Whole, cancelledMs: number): boolean {
  if (cancelledMs <= turn.cancelledMs) return false;
  turn.cancelledMs = cancelledMs;
  return true;
}
