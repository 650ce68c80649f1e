/**
 * Remembers that a node has written to its source after the cutover, when a fence was lost. The
 * target is then behind, whatever becomes of the source (CUT-12). If `repoint` finds this, it fails
 * and has no result, so the journal keeps it.
 */
import { hasCode } from '../../../core/errors.ts';
import type { Side } from '../../../core/migration/losses.ts';
import { commonFactsOf } from '../../../core/migration/step-facts.ts';
import type { MigrationSite } from '../../../storage/binding/locations/location-marker.ts';
import {
  copiedOutline,
  recordedOutline,
  wasAdmitted,
  wasCutOver,
} from '../../../storage/binding/migration/migration-history.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { replicaDirectory } from '../../../storage/binding/record/replica-directory.ts';
import type { Step } from '../../step-runner/step.ts';

const event = 'source-written';

export const sourceWasWritten = 'The node has written to the source since it was copied';

/** Why a step after `unfence` ends as `lost`. It is stored in the record, and compared below. */
export const sourceIsFenced = 'The source is not at its paths';

/**
 * Whether a fence has returned after the rollback's `unfence`, as with a restored disk. That takes
 * away what the node has written since, of which no step may have seen anything.
 */
export function wasFencedAgain({ guard: { migration } }: Step): boolean {
  const last = migration.results.findLast(
    (result) =>
      (result.did === 'unfence' && result.outcome === 'done') ||
      result.outcome === 'different' ||
      commonFactsOf(result).reason === sourceIsFenced,
  );
  return last?.outcome === 'lost';
}

export function noteSourceWrites({ guard }: Step, reason: string): Promise<void> {
  return guard.note({}, { event, by: guard.migration.claim, details: { reason } });
}

/** False once a node could start on another copy, because that one then has its latest state. */
export async function hasSourceWrites({ guard: { migration }, context }: Step): Promise<boolean> {
  if (wasAdmitted(migration) || !wasCutOver(migration)) return false;
  const [copied, recorded] = [copiedOutline(migration), recordedOutline(migration, 'source')];
  if (copied !== null && recorded !== null && isAhead(recorded, copied)) return true;
  return isInJournal({ ...context, stateDir: context.config.stateDir, migration }, event);
}

/** Call this before the fence is put back, after which nothing else shows that it was missing. */
export function noteUnfenced({ guard }: Step, side: Side): Promise<void> {
  return guard.note({}, { event: `${side}-unfenced`, by: guard.migration.claim, details: {} });
}

/** Whether a rollback has found the side's own copy at its paths, although it had been parked. */
export function wasFoundUnfenced(site: MigrationSite, side: Side): Promise<boolean> {
  return isInJournal(site, `${side}-unfenced`);
}

async function isInJournal(site: MigrationSite, wanted: string): Promise<boolean> {
  const { files, stateDir, migration } = site;
  const { journal } = replicaDirectory(stateDir, migration.input.replica);
  const lines = await readJournal(files, journal).catch((error: unknown) => {
    // A damaged journal must not keep a stopped node from its rollback.
    if (hasCode(error, 'data.corrupt')) return [];
    throw error;
  });
  return lines.some((line) => line['event'] === wanted && line['migration'] === migration.id);
}
