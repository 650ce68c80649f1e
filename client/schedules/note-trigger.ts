/** Stores who has triggered a run and why, for its report. Temporal's trigger carries neither. */
import type { ControlStore } from '../../control/store/control-store.ts';
import type { StartedRun } from './schedule-run.ts';

/**
 * Stores the note. It never fails, because the run has started, and after an error the caller would
 * trigger another run.
 */
export async function noteTrigger(
  { origins }: ControlStore,
  { schedule, fleet, rolloutId: id, reason: skipped }: StartedRun,
  { by, reason }: { readonly by: string; readonly reason: string | undefined },
): Promise<void> {
  const note = {
    schedule,
    fleet,
    id,
    triggeredBy: by,
    reason: reason || null,
    skipReason: skipped ?? null,
  };
  await origins.noteScheduled(note).catch(() => {});
}
