/**
 * Remembers that a check of finalize has found the target damaged (CUT-18). A node that continues
 * on such a target hides the damage with its next snapshot, so no later read can clear the doubt.
 * A refused finalize has no result in the record, so the journal keeps the finding.
 */
import { messageOf } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { appendJournal, findLastLine } from '../../../storage/binding/record/journal.ts';
import { recordStore } from '../../agent-context.ts';
import type { Inspection } from './copy-findings.ts';

const event = 'target-damaged';

/** A failure is only logged, because the operator must still learn of the damage. */
export async function noteDamage(inspection: Inspection, reason: string): Promise<void> {
  const { context, migration } = inspection;
  const store = recordStore(context, migration.input);
  try {
    await store.locked(async ({ record, confirm }) => {
      if (record?.migration?.id !== migration.id || (await pastDamage(inspection)) !== null) return;
      // A repair of the record expects its copy to have the revision of the last line.
      await confirm();
      const { revision, generation } = record;
      const { id, claim, phase } = record.migration;
      const line = { event, by: claim, revision, generation, migration: id, phase, reason };
      await appendJournal(store.files, store.directory.journal, { at: store.now(), ...line });
    });
  } catch (error) {
    const replica = replicaText(store.replica);
    context.log(`the damage could not be recorded: ${messageOf(error)}`, { replica }, 'warn');
  }
}

/** Null if no check of this migration has found any. */
export async function pastDamage({ context, migration }: Inspection): Promise<string | null> {
  const { files, directory } = recordStore(context, migration.input);
  const found = await findLastLine(
    files,
    directory.journal,
    (line) => line['event'] === event && line['migration'] === migration.id,
  );
  if (found === null) return null;
  return `an earlier check found it damaged. Unless you restored its files before the node next started, replace the member. ${String(found.line['reason'])}`;
}
