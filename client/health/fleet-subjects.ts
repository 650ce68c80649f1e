/** What to check: the stored inventory's clusters, and those that schedules have pinned. */
import type { Client } from '@temporalio/client';

import type { ScheduleCheck } from '../../control/health/health-table.ts';
import { pinnedClusters, whyOutdated } from '../../control/rollouts/outdated-schedule.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { hasCode } from '../../core/errors.ts';
import { planWaves } from '../../core/migration/fleet-plan.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';
import { emptyMark } from '../schedules/follow-inventory.ts';
import { ScheduleClient, timesProblem, type ScheduleReport } from '../temporal/schedule-client.ts';

export interface NextRun extends Pick<ClusterRollout, 'members' | 'policy'> {
  readonly schedule: string;
  readonly atMs: number;
  /** Whether the schedule's previous run is still in progress. */
  readonly isRunning: boolean;
  /** The key that has signed the schedule; null if none has. */
  readonly orderKey?: string | null;
}

export interface CheckSubject extends Pick<ClusterRollout, 'cluster' | 'members'> {
  readonly runs: NextRun[];
}

const unpinned =
  'The control store lacks its pinned configuration. Restore the store, or create the schedule again.';

export async function fleetSubjects(
  client: Client,
  store: ControlStore,
): Promise<{ schedules: ScheduleCheck[]; clusters: CheckSubject[] }> {
  const inventory = (await store.inventories.current())?.inventory;
  const subjects = new Map<string, CheckSubject>();
  for (const { cluster, members: declared } of inventory?.clusters ?? []) {
    const members = declared.map(({ member, host, agentId, raftId, source }) => ({
      member,
      host,
      agentId,
      raftId,
      source,
      target: source,
    }));
    subjects.set(cluster, { cluster, members, runs: [] });
  }
  const schedules: ScheduleCheck[] = [];
  const reader = new ScheduleClient({ client });
  const onUnreadable = (schedule: string, problem: string): void => {
    const unknown = { clusters: [], nextMs: null, lastMs: null, skipped: 0 };
    schedules.push({ schedule, ...unknown, problem, checkedMs: Date.now() });
  };
  for (const report of await reader.list({ limit: Infinity, onUnreadable })) {
    const { schedule, snapshot, paused, next, recent, running, skipped } = report;
    const nextMs = paused || next[0] === undefined ? null : Date.parse(next[0]);
    const pinned = await pinnedClusters(store, snapshot);
    const policy = pinned.length === 0 ? null : (await store.snapshots.info(snapshot)).policy;
    const served = pinned.slice(0, planWaves(policy?.waves ?? [], pinned.length).at(-1)?.to);
    const definition = await reader.definition(schedule).catch((error: unknown) => {
      // It was just deleted, or this release cannot read its input. Its key is then not checked.
      if (hasCode(error, 'schedule.not-found')) return null;
      throw error;
    });
    const orders = readOrders(Object.values(definition?.signed ?? {}));
    const isOver = nextMs === null && !paused;
    for (const { cluster, members } of isOver ? [] : served) {
      const subject = subjects.get(cluster) ?? { cluster, members, runs: [] };
      subjects.set(cluster, subject);
      if (nextMs !== null && policy !== null)
        subject.runs.push({
          schedule,
          atMs: nextMs,
          members,
          policy,
          isRunning: running > 0,
          ...(definition && { orderKey: orders[0]?.key ?? null }),
        });
    }
    schedules.push({
      schedule,
      clusters: served.map(({ cluster }) => cluster),
      nextMs,
      lastMs: recent[0] === undefined ? null : Date.parse(recent[0].scheduledAt),
      skipped,
      problem:
        policy === null && !isOver
          ? unpinned
          : (timesProblem(report) ?? (await whyOutdated(store, report, inventory))),
      ...pauseOf(report),
      checkedMs: Date.now(),
    });
  }
  return { schedules, clusters: [...subjects.values()] };
}

/** Describes a schedule's pause. Empty if it is not paused, or would not run anyway. */
function pauseOf({ schedule, paused, note, when }: ScheduleReport): Pick<ScheduleCheck, 'pause'> {
  const isOver = 'at' in when && Date.parse(when.at) <= Date.now();
  if (!paused || isOver || note.endsWith(emptyMark)) return {};
  const why = note === '' ? '' : ` (${note})`;
  const text = `It is paused${why}, so no run starts. Run "quorumshift schedule resume ${schedule}".`;
  return { pause: { text, sinceMs: Date.now(), isReported: false } };
}
