/** The caller of a request about a replica's mirror, and the errors that refuse such requests. */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import type { StepClaim } from '../../storage/binding/migration/step-guard.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';

export interface Caller {
  /** For the audit log. */
  readonly by: string;
  /** The migration step that makes the request (OPS-5); null for an operator's manual request. */
  readonly claim: StepClaim | null;
}

/** The error for a replica that is not in the required stage. */
export function conflict(store: RecordStore, action: string, actual: string): Error {
  const required = 'its mirror must be in the right stage';
  return fail('record.conflict', { action, replica: replicaText(store.replica), required, actual });
}

/** @throws `record.missing` */
export function presentOf(store: RecordStore, record: BindingRecord | null): BindingRecord {
  if (record !== null) return record;
  throw fail('record.missing', {
    action: 'change the mirror of',
    replica: replicaText(store.replica),
    path: store.directory.record,
  });
}
