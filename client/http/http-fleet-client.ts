/** Starts, watches and steers fleets' rollouts through the HTTP API. */
import type { z } from 'zod';

import type { ResultOptions } from '../awaited-resume.ts';
import type { startFleetSchema } from '../../schemas/http/rollout.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { MigrateFleetResult } from '../../workflows/messages.ts';
import type { FleetListing, FleetReport, StartedFleet } from '../temporal/fleet-client.ts';
import { fleetSubject, type CallOptions, type FleetRun } from '../run-names.ts';
import { fleetRequests } from '../steering-requests.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpRuns } from './http-runs.ts';
import { steeringClass, type SteeringClass } from './http-steering.ts';

/** The body of `POST /v1/fleets`. It selects the clusters from the stored inventory. */
export type StartFleetRequest = z.input<typeof startFleetSchema>;

const route = '/v1/fleets/{fleet}';

const Steering: SteeringClass<typeof fleetRequests, FleetRun> = steeringClass(
  fleetRequests,
  route,
  fleetSubject,
);

export class HttpFleetClient extends Steering {
  readonly #api: ApiConnection;
  readonly #runs: HttpRuns<FleetReport, MigrateFleetResult>;

  constructor(place: ApiPlace) {
    const api = new ApiConnection(place);
    super(api);
    this.#api = api;
    this.#runs = new HttpRuns(api, route);
  }

  /** Pins the selected clusters with the policy, and starts their rollout. */
  async start(
    request: StartFleetRequest,
    options?: OperationOptions,
  ): Promise<StartedFleet & { readonly snapshot: string }> {
    // The OpenAPI document's types describe the body with its defaults filled in.
    const body = request as components['schemas']['StartFleetInput'];
    const asked = this.#api.change(
      ({ POST }, header, signal) => POST('/v1/fleets', { params: { header }, body, signal }),
      options,
    );
    return (await asked) as StartedFleet & { readonly snapshot: string };
  }

  status(run: FleetRun, options?: CallOptions): Promise<FleetReport> {
    return this.#runs.status(fleetSubject(run), options);
  }

  /** Yields the run's state whenever the server sees a change. It ignores `intervalMs`. */
  watch(run: FleetRun, options?: WatchOptions): AsyncGenerator<FleetReport> {
    return this.#runs.watch(fleetSubject(run), options);
  }

  /** Waits for the end of the run. @throws `run.failed`, `run.interrupted`, `run.not-found` */
  result(run: FleetRun, options?: ResultOptions): Promise<MigrateFleetResult> {
    return this.#runs.result(fleetSubject(run), options);
  }

  /**
   * Reads the report of the given run, or else of the last run that has ended.
   * @throws `report.not-found`
   */
  report(run: FleetRun, options?: CallOptions): Promise<FinalReport> {
    return this.#runs.report(fleetSubject(run), options);
  }

  list(options: CallOptions & { readonly limit: number }): Promise<FleetListing[]> {
    return this.#api.listed(
      options.limit,
      (query, signal) => this.#api.calls.GET('/v1/fleets', { params: { query }, signal }),
      options,
    );
  }
}
