/**
 * Ties an accepted loss to the writes that the operator was shown (CUT-26). A step that asks for a
 * choice stores no result in the record, so the question is kept in the journal.
 */
import type { Loss } from '../../../core/migration/losses.ts';
import type { Migration } from '../../../storage/binding/migration/copies.ts';
import {
  acceptedLosses,
  hasAccepted,
} from '../../../storage/binding/migration/migration-history.ts';
import { findLastLine } from '../../../storage/binding/record/journal.ts';
import { recordStore } from '../../agent-context.ts';
import type { Inspection } from './copy-findings.ts';

const event = 'loss-offered';

export interface Offer {
  readonly loss: Loss;
  /** The states of the copies that the operator would give up. */
  readonly states: string;
}

/** Whether an operator has accepted the loss after a question that showed these states. */
export async function wasAnswered(inspection: Inspection, offer: Offer): Promise<boolean> {
  const { migration } = inspection;
  if (!hasAccepted(migration, offer.loss)) return false;
  const before = await acceptancesAtOffer(inspection, offer);
  return before !== null && before < acceptances(migration, offer.loss);
}

export async function noteOffer(inspection: Inspection, offer: Offer): Promise<void> {
  const { context, migration } = inspection;
  const earlier = acceptances(migration, offer.loss);
  if ((await acceptancesAtOffer(inspection, offer)) === earlier) return;
  const details = { loss: offer.loss, reason: offer.states, earlier };
  await recordStore(context, migration.input).locked(async ({ record, note }) => {
    if (record?.migration?.id === migration.id)
      await note({ event, by: record.migration.claim, details });
  });
}

/**
 * How many times the loss had been accepted when it was last offered. Null if that offer showed
 * other states, or if there was no offer.
 */
async function acceptancesAtOffer(
  { context, migration }: Inspection,
  { loss, states }: Offer,
): Promise<number | null> {
  const { files, directory } = recordStore(context, migration.input);
  const found = await findLastLine(
    files,
    directory.journal,
    (line) =>
      line['event'] === event && line['migration'] === migration.id && line['loss'] === loss,
  );
  return found?.line['reason'] === states ? Number(found.line['earlier']) : null;
}

function acceptances({ results }: Migration, loss: Loss): number {
  return acceptedLosses(results).filter((one) => one === loss).length;
}
