/** What the rollout knows of the binding record on a member's machine. */
import type { Marked } from '../../../activities/contract.ts';

export class KnownRecord {
  /**
   * Whether the record names the member's migration; `maybe` once the migration was permitted to
   * begin. The rollout remembers this, because a restarted run that fails early does not report it.
   */
  namesMigration?: 'yes' | 'maybe';
  /** The last step that the migration has reported, for a run that replaces it (CUT-20). */
  lastSeen?: Marked['lastSeen'];
  /**
   * The machine was reverted to an earlier state, such as a disk snapshot, during this migration.
   */
  wasReverted = false;
}

type Whole = { readonly record: KnownRecord };

export function noteRecorded({ record }: Whole, certainty: 'yes' | 'maybe'): void {
  if (record.namesMigration !== 'yes') record.namesMigration = certainty;
}

export function noteLastSeen({ record }: Whole, { lastSeen }: Marked, isReverted: boolean): void {
  record.lastSeen = lastSeen;
  record.wasReverted ||= isReverted;
}
