/**
 * Remembers that a check of finalize has found the target damaged (CUT-18). A node that keeps
 * running on such a target hides the damage with its next snapshot, so no later read can prove that
 * the target is intact. A refused finalize has no result in the record, so the journal keeps the
 * finding.
 *
 * On a full disk, the journal uses the reserved space (SPACE-2).
 */
import { messageOf } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { findLastLine } from '../../../storage/binding/record/journal.ts';
import { recordStore } from '../../agent-context.ts';
import type { Inspection } from './copy-findings.ts';

const event = 'target-damaged';

/**
 * Records the damage in the journal. A failed write does not throw, because the operator must still
 * learn of the damage.
 * @returns whether the journal has the finding
 */
export async function noteDamage(inspection: Inspection, reason: string): Promise<boolean> {
  const { context, migration } = inspection;
  const store = recordStore(context, migration.input);
  try {
    await store.locked(async ({ record, note }) => {
      if (record?.migration?.id !== migration.id || (await pastDamage(inspection)) !== null) return;
      await note({ event, by: record.migration.claim, details: { reason } });
    });
    return true;
  } catch (error) {
    const replica = replicaText(store.replica);
    context.log(`the damage could not be recorded: ${messageOf(error)}`, { replica }, 'warn');
    return false;
  }
}

/** Describes the damage that an earlier check of this migration found; null if there was none. */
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
