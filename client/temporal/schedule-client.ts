/**
 * Schedules of fleets' rollouts, once or recurring. The Temporal server keeps them. A rollout that
 * a schedule has started continues independently, even if the schedule is deleted.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import {
  ScheduleAlreadyRunning,
  ScheduleNotFoundError,
  type Client,
  type ScheduleDescription,
  type ScheduleHandle,
} from '@temporalio/client';
import type { z } from 'zod';

import { describeWorkflow, isUndecodable } from '../../activities/control/describe-workflow.ts';
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import {
  controlTaskQueue,
  fleetWorkflowId,
  scheduledRunWorkflowId,
  scheduleId,
  scheduleWatchWorkflowId,
} from '../../core/ids.ts';
import { runState } from '../../core/temporal/run-state.ts';
import { listedHeadline } from '../../core/view/headlines.ts';
import {
  fleetScheduleSchema,
  requestTimesSchema,
  type FleetSchedule,
} from '../../schemas/fleet-schedule.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { policyFileSchema } from '../../schemas/policy-file.ts';
import { schedulesOf } from '../../worker/control/move-schedules.ts';
import { hasStatus } from '../../worker/temporal/grpc-status.ts';
import type { ScheduledFleetRequest, ScheduleStop } from '../../workflows/messages.ts';
import type { watchSchedule } from '../../workflows/schedule/watch-schedule.ts';
import { FreezeReader } from '../freezes/freeze-reader.ts';
import { ownIdentity } from '../own-identity.ts';
import { asSent, unfit } from '../request-fields.ts';
import type { RolloutPolicyRequest } from '../rollout-request.ts';
import { idIn, type CallOptions } from '../run-names.ts';
import type {
  ScheduleRun,
  ScheduleRunResult,
  StartedRun,
  TriggeredRun,
} from '../schedules/schedule-run.ts';
import { storedResult } from '../schedules/stored-result.ts';
import { requirePinned } from './require-pinned.ts';
import {
  reportOf,
  runSchema,
  timesProblem,
  type ScheduledRun,
  type ScheduleReport,
} from './schedule-report.ts';
import { memoOf, revisionOf, settingsOf } from './schedule-settings.ts';
import { policiesOf, refusedTimes, replacementOf, specOf } from './schedule-spec.ts';
import { SearchAttributes } from './search-attributes.ts';
import { startRun, watchedRuns } from './start-run.ts';
import { TemporalSources } from './temporal-sources.ts';
import { triggerTurn } from './trigger-turn.ts';
import { triggeredResult } from './triggered-run.ts';
import type { ClientOptions } from './workflow-calls.ts';

export { specOf, timesProblem, type ScheduleReport, type TriggeredRun };

/**
 * How often, and at what interval, to look for a request's effect. The server applies an update a
 * moment after it has accepted it.
 */
const [looks, lookMs] = [25, 200];

/**
 * Describes a schedule to create. A {@link FleetSchedule} is a request with every field filled in.
 */
export interface FleetScheduleRequest extends Omit<
  z.input<typeof fleetScheduleSchema>,
  'requestedBy' | 'policy' | 'when'
> {
  readonly when: z.input<typeof requestTimesSchema>;
  /** The policy of the pinned configuration. */
  readonly policy: RolloutPolicyRequest;
  /** Who requests the schedule. Defaults to the client's identity. */
  readonly requestedBy?: string;
}

export class ScheduleClient {
  readonly #client: Client;
  readonly #identity: string;
  readonly #sources: TemporalSources;
  readonly #freezes: FreezeReader;
  readonly #searchAttributes: SearchAttributes;

  constructor(options: ClientOptions) {
    const { client, identity = ownIdentity(), runs } = options;
    this.#freezes = new FreezeReader(options);
    this.#sources = new TemporalSources({ client, runs });
    this.#client = client;
    this.#identity = identity;
    this.#searchAttributes = new SearchAttributes(client);
  }

  /**
   * Creates a schedule.
   * @throws `schedule.exists`, `usage.invalid` for times that are not valid cron or are in the past
   */
  async create(
    request: FleetScheduleRequest,
    /**
     * `pinnedId` is the rollout id in the pinned configuration. The schedule keeps it, because that
     * configuration cannot be stored again without it.
     */
    { pinnedId }: { readonly pinnedId?: string } = {},
  ): Promise<void> {
    const given = this.#scheduleOf(request);
    const { schedule, when, followInventory } = given;
    const spec = specOf(given);
    if (pinnedId === undefined) await requirePinned(this.#client, given.snapshot);
    const run = await this.#runOf(given);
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
          memo: {
            ...(pinnedId !== undefined && { pinnedId }),
            ...(followInventory && { settings: { ...memoOf(given), followInventory } }),
          },
        },
        policies: policiesOf(given),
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

  async #runOf(given: FleetSchedule): Promise<ScheduledFleetRequest> {
    const { schedule, fleet, snapshot, policy, overlap, signed } = given;
    const searchAttributes = await this.#searchAttributes.ours();
    return {
      schedule,
      fleet,
      snapshot,
      policy,
      overlap,
      searchAttributes,
      ...(signed && { signed }),
    };
  }

  /**
   * Reads a schedule's definition from Temporal, where it may have been forged.
   * @throws `schedule.not-found`
   */
  async definition(schedule: string): Promise<FleetSchedule> {
    const described = await this.#found(schedule, (handle) => handle.describe());
    const settings = settingsOf(described);
    const run = runSchema.safeParse(described.action.args?.[0]).data;
    if (settings === undefined || run === undefined) throw fail('schedule.not-found', { schedule });
    const { asCron: _asCron, ...rest } = settings;
    const { paused, note = '' } = described.state;
    return { schedule, ...rest, ...run, paused, note };
  }

  /**
   * Replaces the schedule if it still has this revision. Its counts and a running rollout stay.
   * @throws `schedule.not-found`, `schedule.changed`, `usage.invalid`
   */
  async replace(
    request: FleetScheduleRequest,
    {
      revision,
      pinnedId,
      restoresTimes = false,
    }: {
      readonly revision: string;
      readonly pinnedId?: string | undefined;
      /** If true, also undoes an edit of the times that was made directly in Temporal. */
      readonly restoresTimes?: boolean;
    },
  ): Promise<void> {
    const given = this.#scheduleOf(request);
    const { schedule } = given;
    const { namespace, identity } = this.#client.options;
    const run = await this.#runOf(given);
    let before: ScheduleDescription | undefined;
    // Some servers ignore a conflicting update and others refuse it, so read again in both cases.
    for (let look = 0; look < looks; look += 1) {
      const described = await this.#found(schedule, (handle) => handle.describe());
      before ??= described;
      const { revision: actual = '', timesInTemporal, snapshot } = reportOf(described);
      const resetsTimes = restoresTimes && timesInTemporal !== undefined;
      if (actual === revisionOf(given) && !(resetsTimes && actual === revision))
        return given.paused ? this.#stopRuns(before, 'paused') : undefined;
      if (actual !== revision)
        throw fail('schedule.changed', { schedule, expected: revision, actual });
      if (look > 0) await delay(lookMs);
      else if (pinnedId === undefined && given.snapshot !== snapshot)
        await requirePinned(this.#client, given.snapshot);
      await this.#client.workflowService
        .updateSchedule({
          namespace,
          identity,
          scheduleId: scheduleId(schedule),
          requestId: randomUUID(),
          conflictToken: described.raw.conflictToken ?? null,
          schedule: replacementOf(described, given, { run, pinnedId, resetsTimes }),
        })
        .catch((error: unknown) => {
          if (hasStatus(error, status.INVALID_ARGUMENT))
            throw refusedTimes(schedule, messageOf(error), error);
          if (!hasStatus(error, status.FAILED_PRECONDITION)) throw error;
        });
    }
    throw fail('schedule.not-updated', { schedule, reason: 'Temporal does not apply the change' });
  }

  #scheduleOf(request: FleetScheduleRequest): FleetSchedule {
    const { requestedBy = this.#identity } = request;
    const given = asSent({ ...request, requestedBy });
    const parsed = fleetScheduleSchema
      .extend({ policy: policyFileSchema, when: requestTimesSchema })
      .safeParse(given, inPlainWords);
    if (parsed.success) return parsed.data;
    throw unfit('schedule', parsed.error);
  }

  /**
   * Reports a schedule's settings, and its next, recent and missed runs.
   * @throws `schedule.not-found`
   */
  async describe(schedule: string): Promise<ScheduleReport> {
    const report = reportOf(await this.#found(schedule, (handle) => handle.describe()));
    const { late = 0, runs = [] } = await watchedRuns(this.#client, schedule);
    const hasRun = runs.some(({ state }) => state === 'began');
    const open = hasRun ? await openRollout(this.#client, report.fleet) : null;
    const recent = report.recent.map((run): ScheduledRun => {
      const news = runs.find(({ rolloutId }) => rolloutId === run.rolloutId);
      if (news === undefined) return run;
      const { state, reason, atMs, beganAs: rolloutId = run.rolloutId } = news;
      return {
        ...run,
        rolloutId,
        state,
        ...(reason !== undefined && { reason }),
        ...(state === 'began' && { beganAt: new Date(atMs).toISOString() }),
        ...(state === 'began' && open?.rolloutId === rolloutId && { progress: open.state }),
      };
    });
    const frozen = await this.#freezes.recent({ snapshot: report.snapshot });
    return { ...report, recent, missed: report.missed + late, ...frozen };
  }

  /** Lists schedules, sorted by name. It describes each one, which takes the server a moment. */
  async list(options: {
    readonly limit: number;
    /** Called for each schedule that is skipped because its data in Temporal cannot be decoded. */
    readonly onUnreadable?: (schedule: string, reason: string) => void;
  }): Promise<ScheduleReport[]> {
    const names = await schedulesOf(this.#client);
    const reports: ScheduleReport[] = [];
    for (const name of names.toSorted()) {
      if (reports.length >= options.limit) break;
      const report = await this.describe(name).catch((error: unknown) => {
        // The schedule was deleted meanwhile, because the list lags by a moment.
        if (hasCode(error, 'schedule.not-found')) return null;
        if (!hasCode(error, 'schedule.unreadable')) throw error;
        options.onUnreadable?.(name, `${error.message}. ${error.definition.remedy}`);
        return null;
      });
      if (report !== null) reports.push(report);
    }
    return reports;
  }

  /**
   * Pauses a schedule. No run begins, not even one that waits, but a begun rollout continues.
   * @throws `schedule.not-found`
   */
  async pause(schedule: string, note: string): Promise<void> {
    await this.#found(schedule, async (handle) => {
      const before = await handle.describe().catch(() => null);
      await handle.pause(this.#noteOf('paused', note));
      await this.#stopRuns(before, 'paused');
    });
  }

  /** Signals the runs that the schedule had before it was stopped (run-permit.ts). */
  async #stopRuns(before: ScheduleDescription | null, how: ScheduleStop['how']): Promise<void> {
    if (before === null || (how === 'paused' && before.state.paused)) return;
    for (const { workflow } of before.info.runningActions) {
      const run = this.#client.workflow.getHandle(workflow.workflowId);
      // The change has been made, and a run also reads its schedule before it begins.
      await run
        .signal<[ScheduleStop]>('scheduleStopped', { how, atMs: Date.now() })
        .catch(() => {});
    }
  }

  /** Lets a paused schedule start runs again. @throws `schedule.not-found` */
  async resume(schedule: string, note: string): Promise<void> {
    await this.#found(schedule, (handle) => handle.unpause(this.#noteOf('resumed', note)));
  }

  /** Replaces an empty note, because Temporal ignores a pause or a resume that has none. */
  #noteOf(done: 'paused' | 'resumed', note: string): string {
    return note || `${done} by ${this.#identity}`;
  }

  /** Starts a run now, subject to the overlap policy. @throws `schedule.not-found` */
  async trigger(schedule: string): Promise<void> {
    await this.start(schedule);
  }

  /** Starts a run now, like {@link trigger}, and returns it for {@link result}. */
  start(schedule: string): Promise<StartedRun> {
    return this.#found(schedule, async (handle) => {
      // Fail for an unknown schedule before taking a turn to trigger it.
      await handle.describe();
      const now = await triggerTurn(this.#client, schedule);
      const before = await handle.describe();
      return startRun(this.#client, before, now);
    });
  }

  /** Waits for the end of a run's rollout. @throws `schedule.not-begun`, `run.failed` */
  result(run: ScheduleRun, options?: CallOptions): Promise<ScheduleRunResult> {
    return triggeredResult(this.#client, run, options).catch(async (error: unknown) => {
      if (!hasCode(error, 'run.not-found')) throw error;
      const { fleet } = await this.describe(run.schedule);
      return (await storedResult(this.#sources, { ...run, fleet })) ?? Promise.reject(error);
    });
  }

  /**
   * Deletes a schedule. A waiting run does not begin, but a begun rollout continues.
   * @throws `schedule.not-found`
   */
  async delete(schedule: string): Promise<void> {
    await this.#found(schedule, async (handle) => {
      const before = await handle.describe().catch(() => null);
      await handle.delete();
      await this.#stopRuns(before, 'deleted');
    });
  }

  async #found<Answer>(
    schedule: string,
    call: (handle: ScheduleHandle) => Promise<Answer>,
  ): Promise<Answer> {
    try {
      return await call(this.#client.schedule.getHandle(scheduleId(schedule)));
    } catch (error) {
      if (error instanceof ScheduleNotFoundError) throw fail('schedule.not-found', { schedule });
      if (isUndecodable(error))
        throw fail('schedule.unreadable', { schedule, reason: error.message });
      throw error;
    }
  }
}

/** The fleet's last rollout, unless it has ended with an outcome. */
async function openRollout(
  client: Client,
  fleet: string,
): Promise<{ rolloutId: string | null; state: string } | null> {
  const found = await describeWorkflow(client, fleetWorkflowId(fleet));
  if (found === null || found.status.name === 'COMPLETED') return null;
  const state = found.typedSearchAttributes.get({ name: 'QuorumshiftState', type: 'KEYWORD' });
  const listed = listedHeadline({ run: runState(found.status.name), state: state ?? null });
  return { rolloutId: idIn(found.memo), state: listed.state };
}
