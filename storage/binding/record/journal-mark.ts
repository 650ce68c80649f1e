/**
 * Detects a machine that was reverted to an earlier state (CUT-20). A workflow remembers the
 * journal line of the last step that it saw. Each line holds the hash of its predecessor, so a
 * journal that has that line has the same past. Counters would not do, because a recovery raises
 * them again.
 *
 * `recover` and rescues only append to the journal, so they neither look like a revert nor hide
 * one. A workflow that replaces another gets the line from its rollout or from the previous run.
 */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { findLastLine } from './journal.ts';
import type { RecordStore } from './record-store.ts';

export interface JournalMark {
  readonly hash: string;
  /** `step` and `at` are only used in messages. */
  readonly step: string;
  readonly at: string;
}

/** The events that a migration's owner writes. A storage host's lines may not be durable yet. */
const ownersEvents = /^(own|adopt|finish|ended|decide-.*)$/;

/** The last step that the record holds; undefined if the journal has none. */
export async function lastMark(store: RecordStore): Promise<JournalMark | undefined> {
  const recorded = (await store.read())?.revision ?? 0;
  const found = await findLastLine(
    store.files,
    store.directory.journal,
    ({ event, revision }) => ownersEvents.test(String(event)) && Number(revision) <= recorded,
  );
  if (found === null) return undefined;
  const { step, event, at } = found.line;
  return { hash: found.hash, step: String(step ?? event), at: String(at) };
}

/** @throws `record.reverted` unless the journal has the line, and the record is not older */
export async function requireMark(
  store: RecordStore,
  { hash, step, at }: JournalMark,
): Promise<void> {
  const found = await findLastLine(store.files, store.directory.journal, (_, own) => own === hash);
  // A missing record does not count as reverted, because it can be repaired from its copy.
  const recorded = (await store.read())?.revision ?? Infinity;
  if (found !== null && Number(found.line['revision']) <= recorded) return;
  throw fail('record.reverted', {
    replica: replicaText(store.replica),
    step: `"${step}" at ${at}`,
  });
}
