/** Mutations that both the C++ store and the family can apply to one database. */
import type { LogEntry } from '../../../storage/entry-batch.ts';
import type { SeededRandom } from '../../../storage/testing/seeded-random.ts';
import {
  lastOf,
  type ModelMutation,
  type StateModel,
} from '../../../storage/testing/state-model.ts';

export interface Change {
  readonly mutation: ModelMutation;
  /** For integrations/cpp/test/database_commands.cc. */
  readonly words: readonly (string | number | bigint)[];
}

function payloadOf({ index, term }: Pick<LogEntry, 'index' | 'term'>, bytes: number): Buffer {
  return Buffer.alloc(bytes, `${index}/${term};`);
}

export function appending(
  model: StateModel,
  { count, bytes }: { count: number; bytes: number },
): Change {
  const [after, { term }] = [lastOf(model), model.meta];
  const list = Array.from({ length: count }, (_, i) => {
    const index = after + BigInt(i + 1);
    return { index, term, type: 2, payload: payloadOf({ index, term }, bytes) };
  });
  return {
    mutation: { entries: { after, list } },
    words: ['append', after + 1n, count, term, bytes],
  };
}

export function randomChange(model: StateModel, random: SeededRandom): Change {
  const index = model.firstIndex + BigInt(random.below(model.entries.length + 2));
  const kind = random.below(16);
  if (kind === 0) {
    const reset = BigInt(1 + random.below(500));
    return { mutation: { reset }, words: ['reset', reset] };
  }
  if (kind < 3)
    return { mutation: { truncate: { firstKept: index } }, words: ['truncate-prefix', index] };
  if (kind < 5) {
    const lastKept = index - 1n;
    return { mutation: { truncate: { lastKept } }, words: ['truncate-suffix', lastKept] };
  }
  if (kind < 7) {
    const [term, vote] = [model.meta.term + 1n, 'peer'.slice(random.below(5))];
    const votedFor = vote === '' ? null : Buffer.from(vote);
    return { mutation: { meta: { term, votedFor } }, words: ['vote', term, vote] };
  }
  return appending(model, {
    count: 1 + random.below(12),
    bytes: random.below(kind === 7 ? 90_000 : 40),
  });
}

/** What the command `dump` prints for this state. */
export function dumpText({ firstIndex, meta, entries }: Omit<StateModel, 'snapshot'>): string {
  const vote = Buffer.from(meta.votedFor ?? []).toString();
  const texts = entries.map((entry) => {
    const isUsual = payloadOf(entry, entry.payload.length).equals(entry.payload);
    return `${entry.term}:${entry.payload.length}${isUsual ? '' : '?'}`;
  });
  return [firstIndex, `${meta.term}:${vote}`, ...texts].join(' ');
}
