/**
 * Compares a copy that is about to be given up with the one that stays (CUT-26). Their outlines are
 * not enough: a node that has run on both can have written different entries at the same indexes.
 */
import { createHash } from 'node:crypto';

import type { Instance } from '../../contracts.ts';
import { canonicalBytes } from '../../entry-batch.ts';
import { endOf, outlineOf } from './state-outline.ts';

/**
 * `unknown`: the kept copy has compacted that part of the log. `replaceable`: it lacks entries that
 * a leader of a later term may have replaced.
 */
export type UnsharedWrites = 'none' | 'unknown' | 'replaceable' | 'certain';

/** Logs that end alike are equal (Raft's log matching), so only their ends are read. */
const comparedEntries = 1024n;

/** Whether `given` holds a term, a vote or an entry that `kept` lacks. */
export async function unsharedWrites(
  copies: Readonly<Record<'given' | 'kept', Instance>>,
): Promise<UnsharedWrites> {
  const [given, kept] = [await outlineOf(copies.given), await outlineOf(copies.kept)];
  const hasOtherVote = given.term === kept.term && given.vote !== null && given.vote !== kept.vote;
  if (given.term > kept.term || given.lastTerm > kept.term || hasOtherVote) return 'certain';
  if (given.lastIndex < given.firstIndex && given.snapshotIndex === 0n) return 'none';

  const lacking = given.lastTerm < kept.term ? 'replaceable' : 'certain';
  const last = endOf(given);
  if (last > endOf(kept) && last > (kept.externalIndex ?? 0n)) return lacking;
  const first = [given.firstIndex, kept.firstIndex, last - comparedEntries + 1n].reduce((a, b) =>
    a > b ? a : b,
  );
  if (first > last || last > given.lastIndex || last > kept.lastIndex) return 'unknown';
  const range = { first, last };
  const isShared = (await hashOf(copies.given, range)) === (await hashOf(copies.kept, range));
  return isShared ? 'none' : lacking;
}

async function hashOf(
  instance: Instance,
  { first, last }: Readonly<Record<'first' | 'last', bigint>>,
): Promise<string> {
  const hash = createHash('sha256');
  for await (const batch of instance.read(first, last)) hash.update(canonicalBytes(batch));
  return hash.digest('hex');
}
