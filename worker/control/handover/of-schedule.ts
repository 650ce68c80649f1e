/** Builds the requests that continue a schedule's run and its watcher. Pure. */
import type { ScheduleAnswer } from '../../../activities/contract.ts';
import { scheduledRolloutId } from '../../../core/ids.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import type {
  RunNews,
  ScheduledFleetRequest,
  WatchScheduleRequest,
} from '../../../workflows/messages.ts';
import { messagesOf, type EarlierRun } from './earlier-run.ts';

/**
 * @param dueAt the run's scheduled time
 * @throws if today's schema refuses its policy
 */
export function scheduledRequest(run: EarlierRun, dueAt: Date): ScheduledFleetRequest {
  const earlier = run.argument as ScheduledFleetRequest;
  const request = { ...earlier, policy: rolloutPolicySchema.parse(earlier.policy) };
  const rolloutId = earlier.rolloutId ?? scheduledRolloutId(dueAt);
  if (messagesOf(run, 'sent', 'start migrateFleet').length > 0) {
    const answer = messagesOf(run, 'call', 'describeSchedule').at(-1)?.end?.result;
    return {
      ...request,
      beganAs: (answer as ScheduleAnswer | undefined)?.freeRolloutId ?? rolloutId,
    };
  }
  // Only a run that has waited for another rollout is not late now.
  return messagesOf(run, 'call', 'describeRuns').length > 0 ? { ...request, rolloutId } : request;
}

/** @param memo has what the watcher has counted itself */
export function watcherRequest(
  run: EarlierRun,
  { late = 0, runs = [] }: Pick<WatchScheduleRequest, 'late' | 'runs'>,
): Required<WatchScheduleRequest> {
  const { schedule, told: first = 0 } = run.argument as WatchScheduleRequest;
  // The missed runs that it saw before its last notification are reported.
  let [told, seen] = [first, 0];
  for (const { name, end } of messagesOf(run, 'call')) {
    if (name === 'notify' && end !== undefined) told = seen;
    if (name !== 'describeSchedule' || end?.result == null) continue;
    seen = (end.result as ScheduleAnswer).missed;
    told = Math.min(told, seen);
  }
  const unseen = (name: string) =>
    messagesOf<RunNews>(run, 'signal', name).filter(({ at }) => at > run.seenTo);
  const news = [...runs, ...unseen('runNews').map(({ given }) => given)];
  const byRun = new Map(news.map((one) => [one.rolloutId, one]));
  return { schedule, told, late: late + unseen('lateRun').length, runs: [...byRun.values()] };
}
