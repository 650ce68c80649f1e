/** Who requests something about a replica's mirror, and how requests are refused. */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import type { StepClaim } from '../../storage/binding/migration/step-guard.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';

export interface Caller {
  /** For the audit log. */
  readonly by: string;
  /** The step of a migration that requests it (OPS-5); null: an operator, by hand. */
  readonly claim: StepClaim | null;
}

/** Of a replica that is in another stage than is needed. */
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
