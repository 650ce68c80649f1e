/** When a migration took its steps, by the journal, which outlives workflows. */
import { downtimeOf, type Downtime, type TimedPhase } from '../../../core/migration/downtime.ts';
import { isPhase } from '../../../core/phases.ts';
import { readJournal, type JournalLine } from './journal.ts';
import type { RecordStore } from './record-store.ts';

export function migrationOfLine(line: JournalLine): string {
  return String(line['endedMigration'] ?? line['migration']);
}

export function timedPhase({ event, phase, step, outcome, at }: JournalLine): TimedPhase[] {
  const name = String(event === 'begin' ? phase : step);
  if (!['begin', 'finish', 'ended'].includes(String(event)) || !isPhase(name)) return [];
  const atMs = Date.parse(String(at));
  const end =
    event === 'begin'
      ? { endedMs: null, outcome: null }
      : { endedMs: atMs, outcome: String(outcome) };
  return [{ phase: name, startedMs: atMs, ...end }];
}

/** Null if the journal lacks the migration or is damaged, which must not refuse a takeover. */
export async function journaledOf(
  { files, directory }: RecordStore,
  migrationId: string,
): Promise<(Downtime & { readonly startedMs: number }) | null> {
  const all = await readJournal(files, directory.journal).catch(() => []);
  const lines = all.filter((line) => migrationOfLine(line) === migrationId);
  const startedMs = Date.parse(String(lines[0]?.['at']));
  return Number.isNaN(startedMs) ? null : { startedMs, ...downtimeOf(lines.flatMap(timedPhase)) };
}
