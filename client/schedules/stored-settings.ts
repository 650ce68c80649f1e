/** Completes Temporal's reports of schedules with what only the control store knows. */
import { pinnedClusters, whyOutdated } from '../../control/rollouts/outdated-schedule.ts';
import type { Selection } from '../../control/rollouts/rollout-input.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { hasCode } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import type { ScheduleReport } from '../temporal/schedule-client.ts';

/** Adds the policy, the selection and the runs' outcomes, and says if a schedule is outdated. */
export async function withStored(
  store: ControlStore,
  reports: readonly ScheduleReport[],
): Promise<ScheduleReport[]> {
  if (reports.length === 0) return [];
  const inventory = (await store.inventories.current())?.inventory;
  const complete = async (report: ScheduleReport): Promise<ScheduleReport> => {
    const declared = await store.schedules.declared(report.schedule);
    const { snapshot } = declared ?? report;
    const info = await store.snapshots.info(snapshot).catch((error: unknown) => {
      if (hasCode(error, 'snapshot.unknown')) return null;
      throw error;
    });
    if (info === null) return report;
    const selection: Selection = declared?.selection ?? {
      clusters: (await pinnedClusters(store, snapshot)).map(({ cluster }) => cluster),
    };
    const why = await whyOutdated(store, report, inventory);
    return {
      ...report,
      recent: await withOutcomes(store, report),
      policy: info.policy,
      selection,
      pinnedClusters: (await pinnedClusters(store, report.snapshot)).map(({ cluster }) => cluster),
      followInventory: report.followInventory === true && declared?.followInventory === true,
      outdated: why !== null,
      notes: [...(why === null ? [] : [why]), ...(report.notes ?? [])],
    };
  };
  return Promise.all(reports.map(complete));
}

async function withOutcomes(
  store: ControlStore,
  { schedule, fleet, recent }: ScheduleReport,
): Promise<ScheduleReport['recent']> {
  const ended = recent.length === 0 ? [] : await store.reports.summaries(fleetWorkflowId(fleet));
  return recent.map((run) => {
    const report = ended.find(({ id }) => id === run.rolloutId);
    // Another schedule of the fleet may have run at the time of a skipped run.
    if (report?.schedule !== schedule || run.progress !== undefined) return run;
    return { ...run, outcome: report.outcome, totals: report.totals };
  });
}
