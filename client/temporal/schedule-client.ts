/**
 * Schedules of fleets' rollouts, once or recurring. The Temporal server keeps them. A rollout that
 * a schedule has started continues independently, even if the schedule is deleted.
 */
import {
  ScheduleAlreadyRunning,
  ScheduleNotFoundError,
  WorkflowNotFoundError,
  type Client,
  type ScheduleDescription,
  type ScheduleHandle,
  type ScheduleSpec,
} from '@temporalio/client';
import { z } from 'zod';

import { fail, hasCode } from '../../core/errors.ts';
import {
  controlTaskQueue,
  scheduledRolloutId,
  scheduledRunWorkflowId,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../core/ids.ts';
import { clockChangeNotes } from '../../core/time/clock-changes.ts';
import { parseCron, serverDifference, type Cron } from '../../core/time/cron.ts';
import { plannedGoal } from '../../core/view/rollout-policy.ts';
import { fleetScheduleSchema, type FleetSchedule } from '../../schemas/fleet-schedule.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import type { ScheduledFleetRequest } from '../../workflows/messages.ts';
import type { watchSchedule } from '../../workflows/schedule/watch-schedule.ts';
import { ownIdentity } from '../own-identity.ts';
import { asSent, unfit } from '../request-fields.ts';
import { SearchAttributes } from './search-attributes.ts';
import type { ClientOptions } from './workflow-calls.ts';

/**
 * A run that cannot begin within this time is missed, and reported. Temporal's default is a year.
 */
const catchupWindow = '1 minute';

/**
 * Temporal's new scheduler also drops a run that has waited for another for longer than the window.
 * Such a schedule's runs therefore decide for themselves whether they were missed.
 */
const bufferedWindow = '365 days';

/** How many upcoming run times are shown. */
const shownTimes = 5;

const idPrefix = scheduleId('');

export interface ScheduledRun {
  readonly rolloutId: string;
  readonly scheduledAt: string;
  readonly startedAt: string;
}

export interface ScheduleReport {
  readonly schedule: string;
  readonly fleet: string;
  readonly snapshot: string;
  readonly when: FleetSchedule['when'];
  readonly timeZone: string;
  readonly overlap: FleetSchedule['overlap'];
  readonly paused: boolean;
  readonly note: string;
  readonly requestedBy: string;
  /** ISO 8601, UTC, the nearest first; empty for a schedule that is over or paused. */
  readonly next: readonly string[];
  /** The newest first. */
  readonly recent: readonly ScheduledRun[];
  readonly running: number;
  /** Runs that could not begin within a minute of their time, because the server was down. */
  readonly missed: number;
  /** Runs that were skipped because the previous run was still in progress. */
  readonly skipped: number;
  /**
   * Notes on where the schedule deviates from its cron expressions: if an earlier release created
   * it, and at times that a clock change skips or repeats. The API of an earlier release omits
   * this.
   */
  readonly notes?: readonly string[];
  /** The target and the policy of its runs. The API of an earlier release omits this. */
  readonly goal?: ReturnType<typeof plannedGoal>;
}

/** A {@link FleetSchedule} is a request with every field filled in. */
export interface FleetScheduleRequest extends Omit<
  z.input<typeof fleetScheduleSchema>,
  'requestedBy'
> {
  /** Defaults to the client's identity. */
  readonly requestedBy?: string;
}

export class ScheduleClient {
  readonly #client: Client;
  readonly #identity: string;
  readonly #searchAttributes: SearchAttributes;

  constructor({ client, identity = ownIdentity() }: ClientOptions) {
    this.#client = client;
    this.#identity = identity;
    this.#searchAttributes = new SearchAttributes(client);
  }

  /**
   * @throws `schedule.exists`, `usage.invalid` for times that are not valid cron or are in the past
   */
  async create(
    request: FleetScheduleRequest,
    /** The rollout id in the pinned configuration, without which that cannot be stored again. */
    { pinnedId }: { readonly pinnedId?: string } = {},
  ): Promise<void> {
    const given = this.#scheduleOf(request);
    const { schedule, fleet, snapshot, policy, overlap, when } = given;
    const spec = specOf(given);
    const searchAttributes = await this.#searchAttributes.ours();
    const run: ScheduledFleetRequest = {
      schedule,
      fleet,
      snapshot,
      policy,
      overlap,
      searchAttributes,
      ...(given.signed && { signed: given.signed }),
    };
    try {
      await this.#client.schedule.create({
        scheduleId: scheduleId(schedule),
        spec,
        action: {
          type: 'startWorkflow',
          workflowType: 'scheduledFleet',
          workflowId: scheduledRunWorkflowId(schedule),
          taskQueue: controlTaskQueue,
          args: [run],
          // Earlier releases refuse another field in the schedule's own memo.
          ...(pinnedId !== undefined && { memo: { pinnedId } }),
        },
        policies:
          overlap === 'skip'
            ? { catchupWindow, overlap: 'SKIP' }
            : { catchupWindow: bufferedWindow, overlap: 'BUFFER_ONE' },
        memo: memoOf(given),
        state: {
          paused: given.paused,
          ...(given.note !== '' && { note: given.note }),
          ...('at' in when && { remainingActions: 1 }),
        },
      });
    } catch (error) {
      if (error instanceof ScheduleAlreadyRunning) throw fail('schedule.exists', { schedule });
      // The SDK throws this for times that the server does not understand.
      if (!(error instanceof TypeError)) throw error;
      throw refusedTimes(schedule, error.message, error);
    }
    await this.#client.workflow.start<typeof watchSchedule>('watchSchedule', {
      workflowId: scheduleWatchWorkflowId(schedule),
      taskQueue: controlTaskQueue,
      args: [{ schedule }],
      // A watcher left by an earlier schedule of this name would count that schedule's missed runs.
      workflowIdConflictPolicy: 'TERMINATE_EXISTING',
    });
  }

  #scheduleOf(request: FleetScheduleRequest): FleetSchedule {
    const { requestedBy = this.#identity } = request;
    const given = asSent({ ...request, requestedBy });
    const parsed = fleetScheduleSchema.safeParse(given, inPlainWords);
    if (parsed.success) return parsed.data;
    throw unfit('schedule', parsed.error);
  }

  /** @throws `schedule.not-found` */
  async describe(schedule: string): Promise<ScheduleReport> {
    const report = reportOf(await this.#found(schedule, (handle) => handle.describe()));
    if (report.overlap === 'skip') return report;
    return { ...report, missed: report.missed + (await this.#lateRuns(schedule)) };
  }

  /** The missed runs that only the schedule's watcher has counted. */
  async #lateRuns(schedule: string): Promise<number> {
    try {
      const watcher = this.#client.workflow.getHandle(scheduleWatchWorkflowId(schedule));
      return Number((await watcher.describe()).memo?.['late'] ?? 0);
    } catch (error) {
      if (error instanceof WorkflowNotFoundError) return 0;
      throw error;
    }
  }

  /** Lists by name. Describes each schedule, which takes the server a moment. */
  async list(options: { readonly limit: number }): Promise<ScheduleReport[]> {
    const names: string[] = [];
    for await (const { scheduleId: id } of this.#client.schedule.list()) {
      if (id.startsWith(idPrefix)) names.push(id.slice(idPrefix.length));
      if (names.length >= options.limit) break;
    }
    const reports: ScheduleReport[] = [];
    for (const name of names.toSorted()) {
      const report = await this.describe(name).catch((error: unknown) => {
        // Deleted meanwhile: the list lags by a moment.
        if (hasCode(error, 'schedule.not-found')) return null;
        throw error;
      });
      if (report !== null) reports.push(report);
    }
    return reports;
  }

  /** No new run starts, but a run in progress continues. @throws `schedule.not-found` */
  async pause(schedule: string, note: string): Promise<void> {
    await this.#found(schedule, (handle) => handle.pause(note));
  }

  /** @throws `schedule.not-found` */
  async resume(schedule: string, note: string): Promise<void> {
    await this.#found(schedule, (handle) => handle.unpause(note));
  }

  /** Starts a run now, subject to the overlap policy. @throws `schedule.not-found` */
  async trigger(schedule: string): Promise<void> {
    await this.#found(schedule, async (handle) => {
      const { policies } = await handle.describe();
      // Otherwise the run would start alongside a run in progress.
      await handle.trigger(policies.overlap);
    });
  }

  /** Rollouts that the schedule has started continue. @throws `schedule.not-found` */
  async delete(schedule: string): Promise<void> {
    await this.#found(schedule, (handle) => handle.delete());
  }

  async #found<Answer>(
    schedule: string,
    call: (handle: ScheduleHandle) => Promise<Answer>,
  ): Promise<Answer> {
    try {
      return await call(this.#client.schedule.getHandle(scheduleId(schedule)));
    } catch (error) {
      if (error instanceof ScheduleNotFoundError) throw fail('schedule.not-found', { schedule });
      throw error;
    }
  }
}

function refusedTimes(schedule: string, why: string, cause?: unknown): Error {
  const reason = `the times of schedule ${schedule} are refused: ${why}`;
  return fail('usage.invalid', { reason }, { cause });
}

/** @throws `usage.invalid` */
export function specOf(given: Pick<FleetSchedule, 'schedule' | 'when' | 'timeZone'>): ScheduleSpec {
  const { schedule, when, timeZone } = given;
  if ('cron' in when) {
    const cronExpressions = when.cron.flatMap((expression) => {
      const cron = parseCron(expression);
      if (typeof cron !== 'string') return cron.forServer;
      throw refusedTimes(schedule, `"${expression}": ${cron}`);
    });
    return { cronExpressions, timezone: timeZone };
  }
  if ('everySeconds' in when) {
    const { everySeconds, offsetSeconds } = when;
    return { intervals: [{ every: everySeconds * 1000, offset: offsetSeconds * 1000 }] };
  }
  const at = new Date(when.at);
  if (at.getTime() <= Date.now()) throw refusedTimes(schedule, `${when.at} is in the past`);
  return {
    calendars: [
      {
        year: at.getUTCFullYear(),
        month: monthNames[at.getUTCMonth()] ?? 'JANUARY',
        dayOfMonth: at.getUTCDate(),
        hour: at.getUTCHours(),
        minute: at.getUTCMinutes(),
        second: at.getUTCSeconds(),
      },
    ],
  };
}

const monthNames = [
  'JANUARY',
  'FEBRUARY',
  'MARCH',
  'APRIL',
  'MAY',
  'JUNE',
  'JULY',
  'AUGUST',
  'SEPTEMBER',
  'OCTOBER',
  'NOVEMBER',
  'DECEMBER',
] as const;

/** The server returns the times in its own form, so the memo stores the original form. */
const memoSchema = fleetScheduleSchema
  .pick({
    fleet: true,
    snapshot: true,
    when: true,
    timeZone: true,
    overlap: true,
    requestedBy: true,
  })
  .extend({
    /** Whether the server runs when cron would. Earlier releases gave it only the expressions. */
    asCron: z.boolean().default(false),
  });

const runSchema = z.object({ policy: fleetScheduleSchema.shape.policy });

function memoOf(given: FleetSchedule): Record<string, unknown> {
  const { fleet, snapshot, when, timeZone, overlap, requestedBy } = given;
  return { fleet, snapshot, when, timeZone, overlap, requestedBy, asCron: true };
}

function notesOf({ when, timeZone, asCron }: z.infer<typeof memoSchema>): string[] {
  if (!('cron' in when)) return [];
  const differences = asCron
    ? []
    : when.cron.flatMap((expression) => {
        const difference = serverDifference(expression);
        return difference === null ? [] : [`"${expression}": ${difference}`];
      });
  const crons = when.cron.map(parseCron).filter((cron): cron is Cron => typeof cron !== 'string');
  return [...differences, ...clockChangeNotes(crons, { timeZone, nowMs: Date.now() })];
}

/** @throws `schedule.not-found` for a foreign schedule that has Quorumshift's prefix */
function reportOf(described: ScheduleDescription): ScheduleReport {
  const { scheduleId: id, memo, state, info, action } = described;
  const schedule = id.slice(idPrefix.length);
  const parsed = memoSchema.safeParse(memo ?? {});
  if (!parsed.success) throw fail('schedule.not-found', { schedule }, { cause: parsed.error });
  const { fleet, snapshot, when, timeZone, overlap, requestedBy } = parsed.data;
  const { paused, note = '', remainingActions } = state;
  const isOver = remainingActions === 0;
  const run = runSchema.safeParse(action.args?.[0]).data;
  return {
    schedule,
    fleet,
    snapshot,
    when,
    timeZone,
    overlap,
    requestedBy,
    paused,
    note,
    next: isOver ? [] : info.nextActionTimes.slice(0, shownTimes).map((time) => time.toISOString()),
    recent: info.recentActions.toReversed().map(({ scheduledAt, takenAt }) => ({
      rolloutId: scheduledRolloutId(scheduledAt),
      scheduledAt: scheduledAt.toISOString(),
      startedAt: takenAt.toISOString(),
    })),
    running: info.runningActions.length,
    missed: info.numActionsMissedCatchupWindow,
    skipped: info.numActionsSkippedOverlap,
    notes: notesOf(parsed.data),
    ...(run && { goal: plannedGoal(run.policy) }),
  };
}
