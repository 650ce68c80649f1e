/** Triggers a schedule's run, and finds out whether it begins, waits or is skipped. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client, ScheduleDescription } from '@temporalio/client';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { fleetWorkflowId, scheduledRolloutId, scheduleWatchWorkflowId } from '../../core/ids.ts';
import type { RunNews } from '../../workflows/messages.ts';
import type { StartedRun } from '../schedules/schedule-run.ts';
import { reportOf } from './schedule-report.ts';
import { triggerRun } from './triggered-run.ts';

/**
 * How long to wait for a run's decision. Without a control worker, the run decides nothing in this
 * time.
 */
const decidedMs = 5_000;
const lookMs = 200;

/** What only the schedule's watcher knows: more missed runs, and what became of each run. */
export async function watchedRuns(
  client: Client,
  schedule: string,
): Promise<{ late?: number; runs?: readonly RunNews[] }> {
  return (await describeWorkflow(client, scheduleWatchWorkflowId(schedule)))?.memo ?? {};
}

/**
 * Triggers a run. After the trigger, this function throws no error, because the caller would
 * trigger another run.
 */
export async function startRun(
  client: Client,
  before: ScheduleDescription,
  now: () => Date,
): Promise<StartedRun> {
  const { schedule, fleet, overlap, running, skipped } = reportOf(before);
  const rollout = await describeWorkflow(client, fleetWorkflowId(fleet));
  const scheduledAt = await triggerRun(client, before, now);
  // Temporal up to 1.28 uses its own time, which may be in the next second.
  const [rolloutId = '', nextId] = [0, 1000].map((laterMs) =>
    scheduledRolloutId(new Date(Date.parse(scheduledAt) + laterMs)),
  );
  const named = { schedule, fleet, scheduledAt, rolloutId };
  const busy = 'a rollout of its fleet is in progress';
  const displaced: StartedRun =
    overlap === 'skip' ? { ...named, run: 'skipped', reason: busy } : { ...named, run: 'waiting' };
  const handle = client.schedule.getHandle(before.scheduleId);
  let isTaken = false;
  for (const untilMs = performance.now() + decidedMs; performance.now() < untilMs;) {
    const { info } = (await handle.describe().catch(() => null)) ?? {};
    isTaken ||= info !== undefined && info.numActionsTaken > before.info.numActionsTaken;
    const isHeldBack =
      overlap === 'skip' ? (info?.numActionsSkippedOverlap ?? 0) > skipped : running > 0;
    if (!isTaken && isHeldBack) return displaced;
    const { runs = [] } = (await watchedRuns(client, schedule).catch(() => null)) ?? {};
    const [news] = [rolloutId, nextId].flatMap((id) => runs.filter((one) => one.rolloutId === id));
    if (news !== undefined) return { ...named, ...fateIn(news) };
    await delay(lookMs);
  }
  const isBusy = running > 0 ? !isTaken : rollout?.status.name === 'RUNNING';
  return isBusy ? displaced : { ...named, run: 'triggered' };
}

function fateIn(news: RunNews): Pick<StartedRun, 'run' | 'rolloutId' | 'reason'> {
  const { state, reason = state, beganAs: rolloutId = news.rolloutId } = news;
  if (state === 'began') return { rolloutId, run: 'triggered' };
  return state === 'waiting' ? { rolloutId, run: state } : { rolloutId, run: 'skipped', reason };
}
