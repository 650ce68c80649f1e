/**
 * The two copies of a migration, as its steps name them. A copy back exchanges `source` and
 * `target` in the record, but not in the input or in messages, so those two words are ambiguous.
 */
import type { Side } from '../../core/migration/losses.ts';
import type { MigrationState } from '../../schemas/binding-record.ts';
import type { InstanceUris } from '../../storage/contracts.ts';

/** Its name is a part of its type, so a function can refuse any other copy. */
export interface Copy<Name extends keyof Copies = keyof Copies> {
  readonly name: Name;
  /** What the input and the operator call its disk. */
  readonly side: Side;
  readonly uris: InstanceUris;
  /** It is parked under this tag, or will be. */
  readonly tag: string;
  /** As the record has it, which tells whether it is parked now. */
  readonly ref: MigrationState['source'];
  readonly migration: MigrationState;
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

export function copiesOf(migration: MigrationState): Copies {
  const { source, sourceTag, target, targetTag, direction } = migration;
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
