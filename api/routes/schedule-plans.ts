/** What a schedule would do, before it is created. */
import { specOf } from '../../client/temporal/schedule-client.ts';
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { scheduleId } from '../../core/ids.ts';
import { planWaves } from '../../core/migration/fleet-plan.ts';
import { withFreezes } from '../../core/migration/freezes.ts';
import { clockChangeNotes } from '../../core/time/clock-changes.ts';
import { parseCron } from '../../core/time/cron.ts';
import { nextCronRuns, nextIntervalRuns } from '../../core/time/next-runs.ts';
import {
  createScheduleSchema,
  schedulePlanOperationSchema,
  type CreateSchedule,
} from '../../schemas/http/schedule.ts';
import type { ApiApp, ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import type { Asker } from '../requests/idempotent-changes.ts';
import { rolloutsOf } from '../requests/rollout-input.ts';

const shownRuns = 5;

export function addSchedulePlans(app: ApiApp, context: ApiContext): void {
  app.post(
    '/v1/schedule-plans',
    {
      config: { role: 'operate' },
      bodyLimit: limits.selectionBytes,
      schema: {
        tags: ['plans'],
        summary: 'Check a schedule, and list its waves and its first runs; changes nothing',
        operationId: 'planSchedule',
        body: createScheduleSchema,
        response: { 202: schedulePlanOperationSchema },
      },
    },
    async (request, reply) =>
      context.changes.take(request, reply, (as) => ({
        action: 'schedule.plan',
        subject: scheduleId(request.body.schedule),
        audited: false,
        does: { digests: [], run: () => plan(context, request.body, as) },
      })),
  );
}

/** @throws `usage.invalid`, `rollout.invalid`, `schedule.exists` */
async function plan(context: ApiContext, given: CreateSchedule, as: Asker) {
  const { schedule, policy, selection } = given;
  const times = timesOf(given);
  const rollouts = await rolloutsOf(context, { policy, selection }, as);
  const existing = await context
    .clients(as.by)
    .schedules.describe(schedule)
    .catch((error: unknown) => {
      if (!hasCode(error, 'schedule.not-found')) throw error;
      return null;
    });
  if (existing !== null) throw fail('schedule.exists', { schedule });
  const members = rollouts.flatMap((rollout) => rollout.members);
  return {
    clusters: rollouts.length,
    members: members.length,
    hosts: new Set(members.map(({ host }) => host)).size,
    waves: planWaves(policy.waves, rollouts.length).map(({ name, to }) => ({ name, upTo: to })),
    next: times.next.map((ms) => new Date(ms).toISOString()),
    notes: times.notes,
    ...withFreezes(
      await freezesOf(context.store, { clusters: rollouts.map(({ cluster }) => cluster) }),
    ),
  };
}

function timesOf(given: CreateSchedule): { next: number[]; notes: string[] } {
  const { when, timeZone } = given;
  // It refuses the same times as the creation does.
  specOf(given);
  const from = { timeZone, nowMs: Date.now(), count: shownRuns };
  if ('at' in when) return { next: [Date.parse(when.at)], notes: [] };
  if ('everySeconds' in when) return { next: nextIntervalRuns(when, from), notes: [] };
  const crons = when.cron.map(parseCron).filter((cron) => typeof cron !== 'string');
  return { next: nextCronRuns(crons, from), notes: clockChangeNotes(crons, from) };
}
