/** The changes that steps make to the two copies. Only this file writes the record's names. */
import { assert } from '../../core/errors.ts';
import type { BindingRecord, LeftAside, MigrationState } from '../../schemas/binding-record.ts';
import { copiesOf, type Copy, type Migration } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';

type Placement = Pick<Copy, 'ref' | 'tag'>;

function asFrom({ ref, tag }: Placement): Pick<MigrationState, 'source' | 'sourceTag'> {
  return { source: ref, sourceTag: tag };
}

function asTo({ ref, tag }: Placement): Pick<MigrationState, 'target' | 'targetTag'> {
  return { target: ref, targetTag: tag };
}

/** A copy at these paths, parked under this tag. */
export function parkedUnder({ uris, tag }: Pick<Copy, 'uris' | 'tag'>): Placement {
  return { ref: { uris, parkedTag: tag }, tag };
}

/** The migration after a copy has moved to its parked name, or to its paths. */
export function withMoved(
  migration: MigrationState,
  name: 'from' | 'to',
  where: 'parked' | 'at its paths',
): MigrationState {
  const { uris, tag } = copiesOf(migration)[name];
  const ref = { uris, parkedTag: where === 'parked' ? tag : null };
  return { ...migration, ...(name === 'from' ? asFrom : asTo)({ ref, tag }) };
}

/** The fields that give `to` another tag. What was written under the last one is left aside. */
export function retagged(
  to: Copy<'to'>,
  tag: string,
  { kind, why }: Pick<LeftAside, 'kind' | 'why'>,
): Pick<MigrationState, 'target' | 'targetTag' | 'leftAside'> {
  const { uris, migration } = to;
  const leftAside = [...migration.leftAside, { kind, uris, tag: to.tag, why }];
  return { ...asTo(parkedUnder({ uris, tag })), leftAside };
}

/** The migration, ready to copy once more. That copy updates the fences. */
export function withFreshTarget(record: BindingRecord, migration: MigrationState): MigrationState {
  const { lease, step, attempt } = record.token;
  const tag = `${migration.id}-again-${lease}_${step}_${attempt}`;
  const left = { kind: 'instance', why: 'it differed from its source' } as const;
  return { ...migration, ...retagged(copiesOf(migration).to, tag, left), proof: null };
}

/** Makes the directories under this tag the source, and leaves the old one aside. */
export function withSourceUnder(migration: MigrationState, tag: string): MigrationState {
  const { uris, tag: former } = copiesOf(migration).original;
  const why = 'the source from before the node wrote to its paths again';
  const others = migration.leftAside.filter((aside) => aside.tag !== tag);
  const leftAside = [...others, { kind: 'instance', uris, tag: former, why } as const];
  return { ...migration, ...asFrom(parkedUnder({ uris, tag })), leftAside };
}

/** Begins a copy back. */
export function turnedBack(
  migration: MigrationState,
  { from, to }: Readonly<Record<'from' | 'to', Placement>>,
): MigrationState {
  return { ...migration, direction: 'back', ...asFrom(from), ...asTo(to), proof: null };
}

/** Ends a stopped replica's copy back. The source from before the cutover is `original` again. */
export function turnedForward(migration: MigrationState): MigrationState {
  const kept = sourceAside(migration);
  return {
    ...migration,
    direction: 'forward',
    ...asFrom(parkedUnder(kept)),
    ...asTo(copiesOf(migration).new),
    proof: null,
    leftAside: migration.leftAside.filter(({ tag }) => tag !== kept.tag),
  };
}

/** The source from before the cutover, as `rollback-digest` set it aside. */
export function sourceAside(migration: Migration): LeftAside {
  const { sourceTag = `${migration.id}-source` } =
    resultsOf(migration, 'rollback-digest').at(-1)?.info ?? {};
  const kept = migration.leftAside.find(({ tag }) => tag === sourceTag);
  assert(kept !== undefined, 'a reversal has set the source aside');
  return kept;
}
