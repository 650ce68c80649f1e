/** Whether a migration has read its replica's binding record, and whether it owns it. Pure. */
import type { BindingView } from '../../activities/contract.ts';

/**
 * unread → read → owned, and back to `unread` whenever the record may have changed. `isContested`
 * is true if somebody has changed the record under this migration's fencing token.
 */
export type Ownership =
  | { readonly is: 'unread'; readonly isContested: boolean }
  | ReadRecord
  /** The record names this migration, and the state's `view` follows it. */
  | { readonly is: 'owned' };

export interface ReadRecord {
  readonly is: 'read';
  readonly isContested: boolean;
  /** Null if the replica has no record. */
  readonly found: BindingView | null;
}

interface Owning {
  ownership: Ownership;
}

export function isOwned({ ownership }: Owning): boolean {
  return ownership.is === 'owned';
}

export function isContested({ ownership }: Owning): boolean {
  return ownership.is !== 'owned' && ownership.isContested;
}

/** The record as it was read before the replica was taken; null if there is no such reading. */
export function foundRecord({ ownership }: Owning): BindingView | null {
  return ownership.is === 'read' ? ownership.found : null;
}

/** Makes the loop read the record again. A replica that was owned until now becomes contested. */
export function forgetRecord(machine: Owning): void {
  machine.ownership = { is: 'unread', isContested: isOwned(machine) || isContested(machine) };
}
