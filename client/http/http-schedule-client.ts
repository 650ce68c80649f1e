/** Creates, shows and steers schedules through the HTTP API. */
import type { z } from 'zod';

import type { NextRun } from '../../schemas/http/estimate.ts';
import type { createScheduleSchema, SchedulePlan } from '../../schemas/http/schedule.ts';
import type { ScheduleChange } from '../control-plane.ts';
import type { CallOptions } from '../run-names.ts';
import type { ScheduleRun, ScheduleRunResult, StartedRun } from '../schedules/schedule-run.ts';
import type { ScheduleReport } from '../temporal/schedule-client.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { ApiConnection, sentOnce, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';

/** The maximum number of schedules in one response. */
const mostSchedules = 1000;

/** The body of `POST /v1/schedules`. It selects the clusters from the stored inventory. */
export type CreateScheduleRequest = z.input<typeof createScheduleSchema>;

interface TriggerOptions extends OperationOptions {
  /** For the audit log and the run's report. */
  readonly reason?: string;
}

export class HttpScheduleClient {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  /** Pins the selected clusters with the policy, and schedules them. @throws `schedule.exists` */
  async create(request: CreateScheduleRequest, options?: OperationOptions): Promise<void> {
    const body = request as components['schemas']['CreateScheduleInput'];
    await this.#api.change(
      ({ POST }, header, signal) => POST('/v1/schedules', { params: { header }, body, signal }),
      options,
    );
  }

  /**
   * Creates the schedule, or replaces all its settings but an absent `paused` and `note`. With
   * `dryRun`, the call only returns the plan, which has the differences if the schedule exists.
   * @throws `schedule.changed` if a revision is given, and the schedule has another revision
   */
  async put(
    request: CreateScheduleRequest & { readonly revision?: string },
    { dryRun = false, ...options }: OperationOptions & { readonly dryRun?: boolean } = {},
  ): Promise<{
    readonly revision: string;
    readonly changed: boolean;
    readonly plan?: SchedulePlan;
  }> {
    const body = request as components['schemas']['PutScheduleInput'];
    const query = { dryRun: dryRun ? 'true' : 'false' } as const;
    const path = { schedule: request.schedule };
    return this.#api.change(
      ({ PUT }, header, signal) =>
        PUT('/v1/schedules/{schedule}', { params: { path, query, header }, body, signal }),
      options,
    );
  }

  /** Runs the checks of the next run on its first `measure` clusters, and estimates that run. */
  async plan(
    schedule: string,
    { measure = 5, ...options }: CallOptions & { readonly measure?: number } = {},
  ): Promise<NextRun> {
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/schedules/{schedule}/plan', {
          params: { path: { schedule }, header },
          body: { measure },
          signal,
        }),
      options,
    );
  }

  async describe(schedule: string, options?: CallOptions): Promise<ScheduleReport> {
    const params = { path: { schedule } };
    return this.#api.read(
      ({ GET }, signal) => GET('/v1/schedules/{schedule}', { params, signal }),
      options,
    );
  }

  async list(options: CallOptions & { readonly limit: number }): Promise<ScheduleReport[]> {
    const params = { query: { limit: Math.min(options.limit, mostSchedules) } };
    const asked = this.#api.read(
      ({ GET }, signal) => GET('/v1/schedules', { params, signal }),
      options,
    );
    return (await asked).items;
  }

  async pause(schedule: string, note: string, options?: OperationOptions): Promise<void> {
    await this.#steer(schedule, 'pause', note, options);
  }

  async resume(schedule: string, note: string, options?: OperationOptions): Promise<void> {
    await this.#steer(schedule, 'resume', note, options);
  }

  async trigger(schedule: string, options?: TriggerOptions): Promise<void> {
    await this.start(schedule, options);
  }

  /** Starts a run now, like {@link trigger}, and returns it for {@link result}. */
  async start(schedule: string, options?: TriggerOptions): Promise<StartedRun> {
    const { reason = '', ...rest } = options ?? {};
    return (await this.#steer(schedule, 'trigger', reason, rest)) as StartedRun;
  }

  /** Waits for the end of a run's rollout. @throws `schedule.not-begun`, `run.failed` */
  result(
    { schedule, scheduledAt }: ScheduleRun,
    options?: CallOptions,
  ): Promise<ScheduleRunResult> {
    const params = { path: { schedule }, query: { scheduledAt } };
    return this.#api.awaited(
      ({ GET }, header, signal) =>
        GET('/v1/schedules/{schedule}/result', { params: { ...params, header }, signal }),
      options,
    );
  }

  #steer(
    schedule: string,
    name: 'pause' | 'resume' | 'trigger',
    note: string,
    options?: OperationOptions,
  ): Promise<Partial<ScheduleRun>> {
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST(`/v1/schedules/{schedule}/${name}`, {
          params: { path: { schedule }, header },
          body: noteOf(note),
          signal,
        }),
      { ...options, ...(name === 'trigger' && sentOnce) },
    );
  }

  /**
   * Changes the given settings of a schedule.
   * @throws `schedule.changed` if a revision is given, and the schedule has another revision
   */
  async update(
    schedule: string,
    change: Omit<ScheduleChange, 'when'> &
      Partial<Pick<CreateScheduleRequest, 'when'>> & { readonly revision?: string },
    options?: OperationOptions,
  ): Promise<{ readonly revision: string; readonly changed: boolean }> {
    const body = change as components['schemas']['UpdateScheduleInput'];
    return this.#api.change(
      ({ POST }, header, signal) =>
        POST('/v1/schedules/{schedule}/update', {
          params: { path: { schedule }, header },
          body,
          signal,
        }),
      options,
    );
  }

  async delete(schedule: string, options?: OperationOptions): Promise<void> {
    await this.#api.change(
      ({ DELETE }, header, signal) =>
        DELETE('/v1/schedules/{schedule}', { params: { path: { schedule }, header }, signal }),
      options,
    );
  }
}

/** Builds the body of a pause or resume. Without a note, the server records the caller. */
function noteOf(note: string): { reason?: string } {
  return note === '' ? {} : { reason: note };
}
