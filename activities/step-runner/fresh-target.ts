/** Gives the migration a new place for its target, when a copy has to be made again. */
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';

/**
 * The migration with its target at a new place; what was published at the one before stays aside.
 * The next copy points the fences there.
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
