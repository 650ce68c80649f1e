/** Reads a schedule's run and its watcher from before 0.17.0 into checkpoints. Pure. */
import { z } from 'zod';

import { scheduledRolloutId } from '../../../../core/ids.ts';
import {
  runNewsSchema,
  scheduledRunSchema,
  type ScheduledRunCheckpoint,
  type WatcherCheckpoint,
} from '../../../../schemas/checkpoint/checkpoint.ts';
import { messagesOf, resultsOf, type EarlierRun } from '../earlier-run.ts';
import { unhandledSignals } from '../read-checkpoint.ts';

const request = scheduledRunSchema.omit({ checkpoint: true, kind: true, inbox: true });

const scheduleAnswer = z.object({ freeRolloutId: z.string().optional(), missed: z.number() });

/**
 * @param dueAt the run's scheduled time
 * @throws if the run's argument or a message has a shape that no release has written
 */
export function scheduledCheckpoint(run: EarlierRun, dueAt: Date): ScheduledRunCheckpoint {
  const earlier = request.parse(run.argument);
  const inbox = unhandledSignals(run);
  const checkpoint = { ...earlier, checkpoint: 1, kind: 'scheduled-run', inbox } as const;
  const rolloutId = earlier.rolloutId ?? scheduledRolloutId(dueAt);
  if (messagesOf(run, 'sent', 'start migrateFleet').length > 0) {
    const answer = resultsOf(scheduleAnswer, messagesOf(run, 'call', 'describeSchedule')).at(-1);
    return { ...checkpoint, beganAs: answer?.freeRolloutId ?? rolloutId };
  }
  // Only a run that has waited for another rollout is not late now.
  const hasWaited = messagesOf(run, 'call', 'describeRuns').length > 0;
  return hasWaited ? { ...checkpoint, rolloutId } : checkpoint;
}

const watched = z.object({ schedule: z.string(), told: z.number().default(0) });
const counted = z.object({ late: z.number().default(0), runs: z.array(runNewsSchema).default([]) });

/**
 * @param memo has what the watcher has counted itself
 * @throws if the run's argument or a message has a shape that no release has written
 */
export function watcherCheckpoint(run: EarlierRun, memo: unknown): WatcherCheckpoint {
  const { schedule, told: first } = watched.parse(run.argument);
  // The missed runs that it saw before its last notification are reported.
  let [told, seen] = [first, 0];
  for (const { name, end } of messagesOf(run, 'call')) {
    if (name === 'notify' && end !== undefined) told = seen;
    if (name !== 'describeSchedule' || end?.result == null) continue;
    seen = scheduleAnswer.parse(end.result).missed;
    told = Math.min(told, seen);
  }
  const inbox = unhandledSignals(run);
  return { checkpoint: 1, kind: 'watcher', inbox, schedule, told, ...counted.parse(memo) };
}
