/** The activities through which workflows read and write the control store. */
import { Context } from '@temporalio/activity';
import { ScheduleNotFoundError, type Client, type ScheduleDescription } from '@temporalio/client';

import { lossAction, refillAction, restoreAction } from '../../control/audit/audit-chain.ts';
import { writeReport } from '../../control/reports/write-report.ts';
import { windowAt } from '../../control/rollouts/windows.ts';
import { openRollouts } from '../../control/runs/open-rollouts.ts';
import { recallRun } from '../../control/runs/recall-run.ts';
import { scheduleObstacle } from '../../control/runs/schedule-obstacle.ts';
import { convertDecisions, keepHold, keepRun } from '../../control/runs/stored-decisions.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { fail } from '../../core/errors.ts';
import { dueMsOf, scheduledRolloutId } from '../../core/ids.ts';
import type { Notice, ScheduleAnswer, StoreActivities } from '../contract.ts';
import { asActivity } from '../temporal-attempt.ts';
import { askTimeoutMs, describeRuns } from './describe-runs.ts';
import { fleetResult } from './fleet-result.ts';
import { membershipReader } from './read-membership.ts';

export interface StoreContext {
  readonly store: ControlStore;
  readonly client: Client;
  /** Whether notifications have a recipient. If not, they are not stored. */
  readonly notifies: boolean;
}

/** The audit actions from whose lines earlier releases read their decisions back. */
const decidingActions: readonly string[] = ['start', 'pause', 'stop', 'resume', 'abandon'];

export function createStoreActivities(context: StoreContext): StoreActivities {
  const { store, client, notifies } = context;
  const { snapshots, rollouts } = store;
  return {
    readFleetPage: asActivity((request) => snapshots.page(request)),
    readClusterRollout: asActivity((request) => snapshots.cluster(request)),
    readMembership: asActivity(membershipReader(store)),
    audit: asActivity(async ({ ending, ...entry }) => {
      // Anyone who can write to the namespace can call this activity. Refuse the lines of a restore
      // or a loss, because they would explain away missing lines.
      if ([restoreAction, lossAction, refillAction].includes(entry.action)) {
        throw fail('request.invalid', { reason: `only a restore writes "${entry.action}"` });
      }
      if (decidingActions.includes(entry.action)) await convertDecisions(store, entry.subject);
      const totals = ending && (await writeReport(store, entry.subject, ending));
      await store.audit.append(entry);
      return totals;
    }),
    wasTouched: asActivity((request) => wasTouched(store, request)),
    notify: asActivity(async (notice) => {
      if (notifies) await store.notices.put({ ...notice, id: notice.id ?? noticeId(notice) });
    }),
    windowAt: asActivity(async ({ windows, atMs }) => windowAt(windows, atMs)),
    openRollout: asActivity((request) => rollouts.open(request)),
    recordResult: asActivity((request) => rollouts.record(request)),
    endedClusters: asActivity((request) => rollouts.results(request)),
    describeSchedule: asActivity(async ({ schedule, run }) => {
      const { fleet = '', snapshot } = run ?? {};
      const obstacle =
        snapshot !== undefined && (await scheduleObstacle(store, { fleet, snapshot }));
      return {
        ...(await describeSchedule(client, schedule)),
        ...(run && { freeRolloutId: await freeRolloutId(store, run) }),
        ...(obstacle && { obstacle }),
      };
    }),
    describeRuns: asActivity((request) => describeRuns(context, request)),
    fleetResult: asActivity((request) => fleetResult(client, request)),
    recallRun: asActivity((request) => recallRun(store, request)),
    keepRun: asActivity((request) => keepRun(store, request)),
    keepHold: asActivity((request) => keepHold(store, request)),
    openRollouts: () => asActivity(() => openRollouts(store))(null),
  };
}

/**
 * Whether a run has requested a migration or a leadership transfer. Both requests have a durable
 * line before they are sent (I18).
 */
async function wasTouched(
  { audit }: ControlStore,
  { subject, rolloutId, startId }: Parameters<StoreActivities['wasTouched']>[0],
): Promise<boolean> {
  const newest = (action: string) =>
    audit.page({ subject, action, newestFirst: true, limit: 1000 });
  const start = (await newest('start')).find(({ id }) => id === startId)?.seq ?? Infinity;
  const requests = [...(await newest('begin')), ...(await newest('transfer-leadership'))];
  return requests.some(({ id, seq }) => seq < start && id.startsWith(`${subject}/${rolloutId}/`));
}

/**
 * Returns the first unused rollout id from `rolloutId` on. Two schedules of a fleet may be due in
 * the same second, and agents parse the id as a time.
 */
async function freeRolloutId(
  { rollouts }: ControlStore,
  { fleet, rolloutId }: { readonly fleet: string; readonly rolloutId: string },
): Promise<string> {
  let free = rolloutId;
  while ((await rollouts.pinned({ fleet, rolloutId: free })) !== null)
    free = scheduledRolloutId(new Date(dueMsOf(free) + 1000));
  return free;
}

/** Returns an id that all attempts of an activity share, so that a retry does not notify twice. */
function noticeId({ kind }: Notice): string {
  const { workflowExecution, activityId } = Context.current().info;
  const { workflowId = '', runId = '' } = workflowExecution ?? {};
  return `${workflowId}/${runId}/${activityId}/${kind}`;
}

async function describeSchedule(client: Client, schedule: string): Promise<ScheduleAnswer> {
  try {
    const { info, raw, state } = await client.withDeadline(
      Date.now() + askTimeoutMs,
      (): Promise<ScheduleDescription> => client.schedule.getHandle(schedule).describe(),
    );
    const [next] = info.nextActionTimes;
    // Temporal does not mark triggered runs, but only their times have a fraction of a second.
    const triggeredAtMs = Object.fromEntries(
      (raw.info?.recentActions ?? []).flatMap(({ scheduleTime: at, startWorkflowResult: run }) =>
        at?.nanos && run?.workflowId
          ? [[run.workflowId, Number(at.seconds) * 1000 + at.nanos / 1e6] as const]
          : [],
      ),
    );
    return {
      exists: true,
      missed: info.numActionsMissedCatchupWindow,
      nextAtMs: next === undefined ? null : next.getTime(),
      triggered: Object.keys(triggeredAtMs),
      triggeredAtMs,
      paused: state.paused,
      createdMs: info.createdAt.getTime(),
    };
  } catch (error) {
    if (!(error instanceof ScheduleNotFoundError)) throw error;
    return { exists: false, missed: 0, nextAtMs: null };
  }
}
