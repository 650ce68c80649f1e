/** What a schedule would do, and what its next run will do. Neither changes anything. */
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { pinnedClusters } from '../../control/rollouts/outdated-schedule.ts';
import { contractVersion } from '../../core/ids.ts';
import { planWaves } from '../../core/migration/fleet-plan.ts';
import { withFreezes } from '../../core/migration/freezes.ts';
import { clockChangeNotes } from '../../core/time/clock-changes.ts';
import { parseCron } from '../../core/time/cron.ts';
import { nextCronRuns, nextIntervalRuns } from '../../core/time/next-runs.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { NextRun } from '../../schemas/http/estimate.ts';
import type { SchedulePlan } from '../../schemas/http/schedule.ts';
import { planFleet, type PlanProgress } from '../fleet-estimate.ts';
import { storeReader } from '../resume/store-reader.ts';
import { ClusterClient } from '../temporal/cluster-client.ts';
import { isConnected } from '../temporal/connected-machines.ts';
import { ScheduleClient } from '../temporal/schedule-client.ts';
import type { Editor } from './pinning.ts';
import { withStored } from './stored-settings.ts';

const shownRuns = 5;

type Times = Pick<FleetSchedule, 'when' | 'timeZone' | 'paused'>;

/** Builds a schedule's plan without the freezes, which the caller adds. */
export function schedulePlan(
  given: Times & Pick<FleetSchedule, 'policy'>,
  clusters: readonly Pick<ClusterRollout, 'cluster' | 'members'>[],
): SchedulePlan {
  const { next, notes } = timesOf(given);
  const members = clusters.flatMap((one) => one.members);
  const waves = planWaves(given.policy.waves, clusters.length);
  return {
    clusters: clusters.length,
    pinnedClusters: clusters.map(({ cluster }) => cluster),
    members: members.length,
    hosts: new Set(members.map(({ host }) => host)).size,
    waves: waves.map(({ name, to }) => ({ name, upTo: to })),
    paused: given.paused,
    timeZone: given.timeZone,
    next: next.map((ms) => new Date(ms).toISOString()),
    notes,
  };
}

export async function withItsFreezes({ store }: Editor, plan: SchedulePlan): Promise<SchedulePlan> {
  return { ...plan, ...withFreezes(await freezesOf(store, { clusters: plan.pinnedClusters })) };
}

function timesOf({ when, timeZone }: Times): { next: number[]; notes: string[] } {
  const from = { timeZone, nowMs: Date.now(), count: shownRuns };
  if ('at' in when)
    return { next: [Date.parse(when.at)].filter((ms) => ms > from.nowMs), notes: [] };
  if ('everySeconds' in when) return { next: nextIntervalRuns(when, from), notes: [] };
  const crons = when.cron.map(parseCron).filter((cron) => typeof cron !== 'string');
  return { next: nextCronRuns(crons, from), notes: clockChangeNotes(crons, from) };
}

/**
 * Runs the checks of the first clusters of the pinned configuration, which the next run follows
 * even if the inventory has changed.
 * @throws `schedule.not-found`, `snapshot.unknown`
 */
export async function planNextRun(
  editor: Editor,
  schedule: string,
  measure: number,
  onProgress?: PlanProgress,
): Promise<NextRun> {
  const { store } = editor;
  const options = { ...editor, runs: storeReader(store) };
  const described = await new ScheduleClient(options).describe(schedule);
  const [{ fleet, snapshot, next, timeZone, notes = [], freezes } = described] = await withStored(
    store,
    [described],
  );
  const { policy, rolloutId, requestedBy } = await store.snapshots.info(snapshot);
  const rollouts = (await pinnedClusters(store, snapshot)).map((one): ClusterRollout => ({
    contractVersion,
    rolloutId,
    requestedBy,
    policy,
    ...one,
  }));
  const clusters = new ClusterClient(options);
  const estimate = await planFleet({
    fleet,
    rollouts,
    measure,
    clusters,
    onProgress,
    isConnected: (host) => isConnected(editor.client, host),
  });
  return { schedule, next: next[0] ?? null, timeZone, notes, ...estimate, ...withFreezes(freezes) };
}
