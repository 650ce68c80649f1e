/**
 * The two copies of a migration, as its steps name them. A copy back exchanges `source` and
 * `target` in the record, so steps do not see those fields. To a step, the two words are a
 * {@link Side}: a disk as the input, the operator and every message call it, in both directions.
 */
import type { Side } from '../../../core/migration/losses.ts';
import type { InstanceRef, MigrationState } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';

/** A record's migration, whose copies can be reached only through {@link copiesOf}. */
export type Migration = Omit<MigrationState, 'source' | 'sourceTag' | 'target' | 'targetTag'>;

export type CopyName = keyof Copies;

/** Its name is a part of its type, so a function can refuse any other copy. */
export interface Copy<Name extends CopyName = CopyName> {
  readonly name: Name;
  /** What the input and the operator call its disk. */
  readonly side: Side;
  readonly uris: InstanceUris;
  /** It is parked under this tag, or will be. */
  readonly tag: string;
  /** As the record has it, which tells whether it is parked now. */
  readonly ref: InstanceRef;
  readonly migration: Migration;
}

export interface Copies {
  /** At the paths of the input's source. In a copy back, it is a fresh instance there. */
  readonly original: Copy<'original'>;
  /** At the paths of the input's target. */
  readonly new: Copy<'new'>;
  /** The present copying reads this one: `original`, or in a copy back `new`. */
  readonly from: Copy<'from'>;
  /** The present copying writes this one. */
  readonly to: Copy<'to'>;
}

export function copiesOf(migration: Migration): Copies {
  // Only the type hides these fields.
  const { source, sourceTag, target, targetTag, direction } = migration as MigrationState;
  const isForward = direction === 'forward';
  const from: Copy<'from'> = {
    name: 'from',
    side: isForward ? 'source' : 'target',
    uris: source.uris,
    tag: sourceTag,
    ref: source,
    migration,
  };
  const to: Copy<'to'> = {
    name: 'to',
    side: isForward ? 'target' : 'source',
    uris: target.uris,
    tag: targetTag,
    ref: target,
    migration,
  };
  return {
    original: { ...(isForward ? from : to), name: 'original' },
    new: { ...(isForward ? to : from), name: 'new' },
    from,
    to,
  };
}

/** The copy on this disk. */
export function copyOn(migration: Migration, side: Side): Copy<'original' | 'new'> {
  return copiesOf(migration)[side === 'source' ? 'original' : 'new'];
}
