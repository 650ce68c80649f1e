/** Starts, watches and steers fleets' rollouts through the HTTP API. */
import type { z } from 'zod';

import type { ResultOptions } from '../awaited-resume.ts';
import type { Override } from '../../core/migration/overrides.ts';
import { formOf, type ResumeForm } from '../../core/situation/commands.ts';
import type { startFleetSchema } from '../../schemas/http/rollout.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { Accepted, MigrateFleetResult } from '../../workflows/messages.ts';
import type { ResumeRequest } from '../resume/resume-run.ts';
import type {
  ApproveOptions,
  FleetListing,
  FleetReport,
  StartedFleet,
} from '../temporal/fleet-client.ts';
import { fleetSubject, type CallOptions, type FleetRun } from '../run-names.ts';
import type { FinalizeOptions } from '../temporal/cluster-client.ts';
import type { OperationOptions, PauseOptions } from '../temporal/workflow-calls.ts';
import type { WatchOptions } from '../watch-runs.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';
import type { components } from './gen/paths.ts';
import { HttpRuns } from './http-runs.ts';

/** The body of `POST /v1/fleets`. It selects the clusters from the stored inventory. */
export type StartFleetRequest = z.input<typeof startFleetSchema>;

export class HttpFleetClient {
  readonly #api: ApiConnection;
  readonly #runs: HttpRuns<FleetReport, MigrateFleetResult>;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
    this.#runs = new HttpRuns(this.#api, '/v1/fleets/{fleet}');
  }

  /** Pins the selected clusters with the policy, and starts their rollout. */
  async start(
    request: StartFleetRequest,
    options?: OperationOptions,
  ): Promise<StartedFleet & { readonly snapshot: string }> {
    // The document's types describe the body with its defaults filled in.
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

  /** Reads the report of the last run that has ended, or of this one. @throws `report.not-found` */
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

  pause(run: FleetRun, options?: PauseOptions): Promise<Accepted> {
    const body = options?.reason === undefined ? {} : { reason: options.reason };
    return this.#api.steer('/v1/fleets/{fleet}/pause', { ...fleetSubject(run), body, options });
  }

  passGate(
    run: FleetRun,
    pass: { readonly gate: string; readonly reason: string },
    options?: OperationOptions,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/pass-gate', {
      ...fleetSubject(run),
      body: pass,
      options,
    });
  }

  allow(run: FleetRun, allow: readonly Override[], options?: OperationOptions): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/allow', {
      ...fleetSubject(run),
      body: { allow: [...allow] },
      options,
    });
  }

  resume(
    run: FleetRun,
    options?: OperationOptions & Pick<ResumeRequest, keyof ResumeForm | 'clusters'>,
  ): Promise<Accepted> {
    return this.#api.steer('/v1/fleets/{fleet}/resume', {
      ...fleetSubject(run),
      body: { ...formOf(options), ...(options?.clusters && { clusters: [...options.clusters] }) },
      options,
    });
  }

  approve(run: FleetRun, options?: ApproveOptions): Promise<Accepted> {
    const body = { ...(options?.wave !== undefined && { wave: options.wave }) };
    return this.#api.steer('/v1/fleets/{fleet}/approve', { ...fleetSubject(run), body, options });
  }

  throttle(
    run: FleetRun,
    bytesPerSecond: number | null,
    options?: OperationOptions,
  ): Promise<Accepted> {
    const body = { bytesPerSecond };
    return this.#api.steer('/v1/fleets/{fleet}/throttle', { ...fleetSubject(run), body, options });
  }

  stop(run: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/stop', { ...fleetSubject(run), body, options });
  }

  skip(run: FleetRun, cluster: string, options?: OperationOptions): Promise<Accepted> {
    const body = { cluster };
    return this.#api.steer('/v1/fleets/{fleet}/skip', { ...fleetSubject(run), body, options });
  }

  rollback(run: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/rollback', { ...fleetSubject(run), body, options });
  }

  abandon(run: FleetRun, reason: string, options?: OperationOptions): Promise<Accepted> {
    const body = { reason };
    return this.#api.steer('/v1/fleets/{fleet}/abandon', { ...fleetSubject(run), body, options });
  }

  finalize(run: FleetRun, options?: FinalizeOptions): Promise<Accepted> {
    const body = { ...(options?.only && { only: [...options.only] }) };
    return this.#api.steer('/v1/fleets/{fleet}/finalize', { ...fleetSubject(run), body, options });
  }
}
