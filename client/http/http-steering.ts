/** Makes the steering methods of an HTTP client from a table of requests. */
import type { Accepted } from '../../workflows/messages.ts';
import type { RunSubject } from '../run-names.ts';
import { camelCase, requestOfCall, type SteeringMethods } from '../steering-calls.ts';
import type { SteeringRequests } from '../steering-requests.ts';
import type { ApiConnection } from './api-connection.ts';
import type { RunRoute } from './http-runs.ts';

/** The connection is an `object`, because its own type needs a package that is not shipped. */
export type SteeringClass<Requests extends SteeringRequests, Run> = new (
  api: object,
) => SteeringMethods<Requests, Run>;

/**
 * The type of one route is used for all requests, because the routes are made from the same table.
 */
type AnyRoute = '/v1/clusters/{cluster}/pause';

/** @returns the base class of a client, with a method for each request */
export function steeringClass<Requests extends SteeringRequests, Run>(
  requests: Requests,
  route: RunRoute,
  subjectOf: (run: Run) => RunSubject,
): SteeringClass<Requests, Run> {
  class Steering {
    readonly #api: ApiConnection;

    constructor(api: ApiConnection) {
      this.#api = api;
    }

    static {
      for (const [name, request] of Object.entries(requests)) {
        const value = function (this: Steering, run: Run, ...given: unknown[]): Promise<Accepted> {
          const [body, options] = requestOfCall(request.body, given);
          const subject = subjectOf(run) as RunSubject<{ cluster: string }>;
          return this.#api.steer(`${route}/${name}` as AnyRoute, { ...subject, body, options });
        };
        const method = { value, writable: true, configurable: true };
        Object.defineProperty(this.prototype, camelCase(name), method);
      }
    }
  }
  return Steering as unknown as SteeringClass<Requests, Run>;
}
