/** Starts, watches and steers fleets' rollouts through the HTTP API. */
import type { z } from 'zod';

import type { Override } from '../../core/migration/overrides.ts';
import type { startFleetSchema } from '../../schemas/http/rollout.ts';
import type { Accepted, MigrateFleetResult } from '../../workflows/messages.ts';
import type { Fleets } from '../control-plane.ts';
import type { FleetListing, FleetReport, StartedFleet } from '../temporal/fleet-client.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, keyHeader, type ApiPlace } from './api-connection.ts';
import { finalStatus } from './final-status.ts';
import type { components } from './gen/paths.ts';

/** The body of `POST /v1/fleets`. It selects the clusters from the stored inventory. */
export type StartFleetRequest = z.input<typeof startFleetSchema>;

export class HttpFleetClient implements Fleets {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  /** Pins the selected clusters with the policy, and starts their rollout. */
  async start(
    request: StartFleetRequest,
    options?: OperationOptions,
  ): Promise<StartedFleet & { readonly snapshot: string }> {
    // The document's types describe the body with its defaults filled in.
    const body = request as components['schemas']['StartFleetInput'];
    const asked = this.#api.calls.POST('/v1/fleets', {
      params: { header: keyHeader(options) },
      body,
    });
    return (await this.#api.done(asked)) as StartedFleet & { readonly snapshot: string };
  }

  async status(fleet: string): Promise<FleetReport> {
    const params = { path: { fleet } };
    const asked = this.#api.calls.GET('/v1/fleets/{fleet}', { params });
    // Fields that a workflow of an earlier release omits may be missing, as with a direct query.
    return (await this.#api.answered(asked)) as FleetReport;
  }

  /** Yields the rollout's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(fleet: string, { signal }: WatchOptions = {}): AsyncGenerator<FleetReport> {
    return this.#api.events(`/v1/fleets/${fleet}/events`, signal);
  }

  /** Waits for the end of the rollout. @throws `run.failed`, `run.interrupted` */
  async result(fleet: string): Promise<Omit<MigrateFleetResult, 'reason'>> {
    const run = { status: () => this.status(fleet), watch: () => this.watch(fleet) };
    const { outcome, counts } = await finalStatus(`fleet ${fleet}`, run);
    return { outcome, counts };
  }

  async list({ limit }: { readonly limit: number }): Promise<FleetListing[]> {
    return this.#api.listed(limit, (query) =>
      this.#api.calls.GET('/v1/fleets', { params: { query } }),
    );
  }

  pause(fleet: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/pause', { path: { fleet }, options });
  }

  allow(fleet: string, allow: readonly Override[], options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/allow', {
      path: { fleet },
      body: { allow: [...allow] },
      options,
    });
  }

  resume(fleet: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/resume', { path: { fleet }, options });
  }

  approve(fleet: string, options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/approve', { path: { fleet }, options });
  }

  throttle(
    fleet: string,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = { bytesPerSecond };
    return this.#api.steer('/v1/fleets/{fleet}/throttle', { path: { fleet }, body, options });
  }

  stop(fleet: string, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/stop', { path: { fleet }, body, options });
  }

  skip(fleet: string, cluster: string, options?: OperationOptions): Promise<Accepted> {
    const body = { cluster };
    return this.#api.steer('/v1/fleets/{fleet}/skip', { path: { fleet }, body, options });
  }

  rollback(fleet: string, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/rollback', { path: { fleet }, body, options });
  }

  abandon(fleet: string, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/abandon', { path: { fleet }, body, options });
  }

  finalize(fleet: string, options?: OperationOptions): Promise<Accepted> {
    // The API of every release has this route.
    return this.#api.steer('/v1/fleets/{fleet}/complete', { path: { fleet }, options });
  }

  /** An alias of {@link finalize}. */
  complete(fleet: string, options?: OperationOptions): Promise<Accepted> {
    return this.finalize(fleet, options);
  }
}
