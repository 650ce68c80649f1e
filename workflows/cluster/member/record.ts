/** What the rollout knows of the binding record on a member's machine. */
import type { Marked } from '../../../activities/contract.ts';

export class KnownRecord {
  /**
   * Whether it names the member's migration; `maybe`: that has been allowed to begin. A run that
   * fails before it has taken the replica again does not report that.
   */
  namesMigration?: 'yes' | 'maybe';
  /** The last step that the migration has reported, for a run that replaces it (CUT-20). */
  lastSeen?: Marked['lastSeen'];
  /** The machine went back in time during this migration. */
  wasReverted = false;
  /** True if the member was found in its soak, or on its way back, which no pause interrupts. */
  isFoundSettled?: boolean;
}

type Whole = { readonly record: KnownRecord };

export function noteRecorded({ record }: Whole, certainty: 'yes' | 'maybe'): void {
  if (record.namesMigration !== 'yes') record.namesMigration = certainty;
}

export function noteLastSeen({ record }: Whole, { lastSeen }: Marked, isReverted: boolean): void {
  record.lastSeen = lastSeen;
  record.wasReverted ||= isReverted;
}

export function noteSettled({ record }: Whole, isSettled: boolean): void {
  record.isFoundSettled = isSettled;
}
