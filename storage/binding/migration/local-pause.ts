/**
 * The pause that an operator requests on the machine itself (OPS-19). The pause has its own file,
 * because every order of a workflow overwrites `control.json`. The file is written under the
 * record's lock, which a step also takes when it begins, so no step begins once the pause is
 * stored.
 */
import { resolve } from 'node:path';

import { z } from 'zod';

import { fail, QuorumshiftError } from '../../../core/errors.ts';
import { replicaText, rolloutIdOf } from '../../../core/ids.ts';
import { authored, unknownAuthor, type Authored } from '../../../core/decisions/decision.ts';
import { pausedLocally, type LocalPause } from '../../../core/migration/machine-notes.ts';
import { printedWord } from '../../../core/text/shell-word.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { readWhole, removeDurably, writeDurably } from '../../files/durable-files.ts';
import type { RecordStore } from '../record/record-store.ts';

const format = 'quorumshift-local-pause/1';

const fileSchema = z.object({
  format: z.literal(format),
  /**
   * The pause ends with this migration. For a member, the pause also applies to its rollout's
   * retries.
   */
  migrationId: z.string(),
  by: z.string(),
  reason: z.string(),
  atMs: z.number().exactOptional(),
});

const maxBytes = 16_384;

/**
 * The pause of the record's open migration; null if it has none. A file that cannot be read counts
 * as a pause, because somebody may be repairing the server.
 */
export async function readLocalPause(
  store: RecordStore,
  { migration }: BindingRecord,
): Promise<LocalPause | null> {
  if (migration === null) return null;
  const runOf = (id: string): string => rolloutIdOf(id) ?? `${id} alone`;
  return storedPause(store, (id) => runOf(id) === runOf(migration.id));
}

async function storedPause(
  store: RecordStore,
  isOfMigration: (migrationId: string) => boolean,
): Promise<LocalPause | null> {
  const path = store.directory.localPause;
  const command = liftCommand(store);
  try {
    const bytes = await readWhole(store.files, path, maxBytes);
    if (bytes === null) return null;
    const { format: _format, migrationId, ...author } = fileSchema.parse(JSON.parse(String(bytes)));
    return isOfMigration(migrationId) ? { ...author, command } : null;
  } catch {
    return { ...unknownAuthor, reason: `${path} cannot be read`, command };
  }
}

function liftCommand({ replica, directory }: RecordStore): string {
  const stateDir = resolve(directory.root, '../../..');
  const option = stateDir === '/var/lib/quorumshift' ? '' : ` --state-dir ${printedWord(stateDir)}`;
  return `quorumshift resume --local ${replicaText(replica)}${option}`;
}

/** @throws `replica.paused-locally` */
export async function requireUnpaused(store: RecordStore, record: BindingRecord): Promise<void> {
  const pause = await readLocalPause(store, record);
  if (pause === null) return;
  const { by, reason, command } = pause;
  throw new QuorumshiftError(pausedLocally, {
    replica: replicaText(store.replica),
    by,
    reason,
    command,
  });
}

/**
 * Receives the error if a journal line cannot be written. A damaged journal must not fail a change
 * that is in effect.
 */
type OnJournalError = (error: unknown) => void;

/**
 * Stores the pause durably, replacing any earlier pause.
 * @returns the record at that moment
 * @throws `local-pause.refused` if no migration is open
 */
export function pauseLocally(
  store: RecordStore,
  given: Authored,
  onJournalError: OnJournalError = () => {},
): Promise<BindingRecord> {
  return store.locked(async ({ record, note }) => {
    if (record?.migration == null) {
      const actual =
        'no migration is open on this machine, and a local pause ends with its migration';
      throw fail('local-pause.refused', { replica: replicaText(store.replica), actual });
    }
    const author = authored(given, Date.parse(store.now()));
    const text = JSON.stringify({ format, migrationId: record.migration.id, ...author });
    await writeDurably(store.files, store.directory.localPause, Buffer.from(`${text}\n`));
    const audit = { event: 'pause-local', by: author.by, details: { reason: author.reason } };
    await note(audit).catch(onJournalError);
    return record;
  });
}

/**
 * Lifts the pause durably.
 * @returns the lifted pause; null if there was none
 */
export function resumeLocally(
  store: RecordStore,
  by: string,
  onJournalError: OnJournalError = () => {},
): Promise<LocalPause | null> {
  return store.locked(async ({ record, note }) => {
    // A member's pause remains between two attempts of its rollout, and applies to the next
    // attempt.
    const pause = await (record?.migration == null
      ? storedPause(store, (id) => rolloutIdOf(id) !== null)
      : readLocalPause(store, record));
    await removeDurably(store.files, store.directory.localPause);
    if (pause !== null) await note({ event: 'resume-local', by }).catch(onJournalError);
    return pause;
  });
}
