/** Creates, lists and lifts freezes through the HTTP API. */
import type {
  CreatedFreeze,
  CreateFreeze,
  Freeze,
  Freezes,
  LiftedFreeze,
  LiftOptions,
} from '../freezes/freezes.ts';
import type { CallOptions } from '../run-names.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { ApiConnection, type ApiPlace } from './api-connection.ts';

export class HttpFreezeClient implements Freezes {
  readonly #api: ApiConnection;

  constructor(place: ApiPlace) {
    this.#api = new ApiConnection(place);
  }

  create(body: CreateFreeze, options?: OperationOptions): Promise<CreatedFreeze> {
    return this.#api.change(
      ({ POST }, header, signal) => POST('/v1/freezes', { params: { header }, body, signal }),
      options,
    );
  }

  async list(options?: CallOptions): Promise<Freeze[]> {
    const asked = this.#api.read(({ GET }, signal) => GET('/v1/freezes', { signal }), options);
    return (await asked).items;
  }

  lift(id: string, { reason, ...options }: LiftOptions = {}): Promise<LiftedFreeze> {
    const given = { path: { id }, query: reason ? { reason } : {} };
    return this.#api.change(
      ({ DELETE }, header, signal) =>
        DELETE('/v1/freezes/{id}', { params: { ...given, header }, signal }),
      options,
    );
  }
}
