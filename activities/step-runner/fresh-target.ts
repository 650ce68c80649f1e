/** Gives the migration a new target location when the copy has to be repeated. */
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';

/**
 * Returns the migration with its target at a new location. Anything published at the previous
 * location stays parked. The next copy updates the fences.
 */
export function withFreshTarget(record: BindingRecord, migration: MigrationState): MigrationState {
  const { lease, step, attempt } = record.token;
  const tag = `${migration.id}-again-${lease}_${step}_${attempt}`;
  const { target, targetTag } = migration;
  const why = 'it differed from its source';
  return {
    ...migration,
    target: { ...target, parkedTag: tag },
    targetTag: tag,
    proof: null,
    leftAside: [
      ...migration.leftAside,
      { kind: 'instance', uris: target.uris, tag: targetTag, why },
    ],
  };
}
