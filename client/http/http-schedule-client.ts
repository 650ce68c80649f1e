/** Creates, shows and steers schedules through the HTTP API. */
import type { z } from 'zod';

import type { createScheduleSchema } from '../../schemas/http/schedule.ts';
import type { ScheduleChange, Schedules } from '../control-plane.ts';
import type { ScheduleReport, TriggeredRun } from '../temporal/schedule-client.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { ApiConnection, keyHeader, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';

/** The maximum number of schedules in one response. */
const mostSchedules = 1000;

/** The body of `POST /v1/schedules`. It selects the clusters from the stored inventory. */
export type CreateScheduleRequest = z.input<typeof createScheduleSchema>;

export class HttpScheduleClient implements Schedules {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  /** Pins the selected clusters with the policy, and schedules them. @throws `schedule.exists` */
  async create(request: CreateScheduleRequest, options?: OperationOptions): Promise<void> {
    const body = request as components['schemas']['CreateScheduleInput'];
    const params = { header: keyHeader(options) };
    await this.#api.done(this.#api.calls.POST('/v1/schedules', { params, body }));
  }

  async describe(schedule: string): Promise<ScheduleReport> {
    const params = { path: { schedule } };
    return this.#api.answered(this.#api.calls.GET('/v1/schedules/{schedule}', { params }));
  }

  async list({ limit }: { readonly limit: number }): Promise<ScheduleReport[]> {
    const params = { query: { limit: Math.min(limit, mostSchedules) } };
    const asked = this.#api.calls.GET('/v1/schedules', { params });
    return (await this.#api.answered(asked)).items;
  }

  async pause(schedule: string, note: string): Promise<void> {
    const given = { params: paramsOf(schedule), body: noteOf(note) };
    await this.#api.done(this.#api.calls.POST('/v1/schedules/{schedule}/pause', given));
  }

  async resume(schedule: string, note: string): Promise<void> {
    const given = { params: paramsOf(schedule), body: noteOf(note) };
    await this.#api.done(this.#api.calls.POST('/v1/schedules/{schedule}/resume', given));
  }

  async trigger(schedule: string): Promise<void> {
    await this.runNow(schedule);
  }

  async runNow(schedule: string): Promise<TriggeredRun> {
    const given = { params: paramsOf(schedule), body: {} };
    const asked = this.#api.calls.POST('/v1/schedules/{schedule}/trigger', given);
    return (await this.#api.done(asked)).run ?? 'triggered';
  }

  /**
   * Changes the given settings of a schedule.
   * @throws `schedule.changed` if a revision is given, and the schedule has another
   */
  async update(
    schedule: string,
    change: ScheduleChange & { readonly revision?: string },
  ): Promise<{ readonly revision: string; readonly changed: boolean }> {
    const body = change as components['schemas']['UpdateScheduleInput'];
    const given = { params: paramsOf(schedule), body };
    return this.#api.done(this.#api.calls.POST('/v1/schedules/{schedule}/update', given));
  }

  async delete(schedule: string): Promise<void> {
    const given = { params: paramsOf(schedule) };
    await this.#api.done(this.#api.calls.DELETE('/v1/schedules/{schedule}', given));
  }
}

function paramsOf(schedule: string) {
  return { path: { schedule }, header: keyHeader() };
}

/** Builds the body of a pause or resume. Without a note, the server records the caller. */
function noteOf(note: string): { reason?: string } {
  return note === '' ? {} : { reason: note };
}
