/** The result of a scheduled run that Temporal has deleted, from the control store. */
import { standingOf } from '../../core/decisions/ledger.ts';
import { fleetWorkflowId, scheduledRolloutId } from '../../core/ids.ts';
import type { RunSources } from '../resume/run-sources.ts';
import type { ScheduleRun, ScheduleRunResult } from './schedule-run.ts';

/**
 * Reads a scheduled run's result. Null unless the schedule has begun a rollout for that time, and
 * the rollout has ended.
 */
export async function storedResult(
  sources: RunSources,
  { schedule, scheduledAt, fleet }: ScheduleRun & { readonly fleet: string },
): Promise<ScheduleRunResult | null> {
  const rolloutId = scheduledRolloutId(new Date(scheduledAt));
  const subject = fleetWorkflowId(fleet);
  const request = { subject, id: rolloutId, withDetails: true };
  const { past, decisions = [], details } = (await sources.recall(request)) ?? {};
  if (past?.outcome === undefined || past.firstStartedBy !== `schedule ${schedule}`) return null;
  const {
    total = 0,
    open = 0,
    finalized = 0,
    'rolled-back': rolledBack = 0,
    ...others
  } = details?.counts ?? {};
  const skipped = Object.values(others).reduce((sum, count) => sum + count, 0);
  const begun = open + finalized + rolledBack + skipped;
  return {
    rolloutId,
    outcome: past.outcome as ScheduleRunResult['outcome'],
    counts: { total, begun, moving: open, soaking: 0, failed: 0, finalized, rolledBack, skipped },
    reason:
      (standingOf(decisions, 'abandoned', subject) ?? standingOf(decisions, 'rolled-back', subject))
        ?.reason ?? null,
    ...(details?.totals && { totals: details.totals }),
  };
}
