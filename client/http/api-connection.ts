/** Calls to the HTTP API, typed by its OpenAPI document. A refusal is thrown as the same error. */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import createClient, { type Client } from 'openapi-fetch';

import { errorRegistry } from '../../core/error-registry.ts';
import { fail, QuorumshiftError, type ErrorCode, messageOf } from '../../core/errors.ts';
import type { Accepted } from '../../workflows/messages.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { eventsOf } from './event-source.ts';
import type { components, paths } from './gen/paths.ts';

type Problem = components['schemas']['Problem'];

/** The maximum number of items in a page. */
const pageItems = 200;

/** The polling interval of an operation in progress. */
const pollMs = 300;

/**
 * How long to wait for the first contact. An unreachable server is reported within two seconds.
 * Responses themselves may take longer.
 */
const reachWithinMs = 1_500;

export interface ApiPlace {
  /** The API's address, such as `http://127.0.0.1:8240` */
  readonly url: string;
  /** The API token. If absent, the server must accept requests without a token. */
  readonly token?: string;
}

export class ApiConnection {
  /** Typed calls. Pass their results to {@link answered}. */
  readonly calls: Client<paths>;
  readonly #place: ApiPlace;
  #reached: Promise<void> | null = null;

  constructor(place: ApiPlace) {
    this.#place = { ...place, url: place.url.replace(/\/+$/, '') };
    this.calls = createClient<paths>({
      baseUrl: this.#place.url,
      headers: authorization(place),
      fetch: async (request) => {
        await this.#reach();
        return fetch(request);
      },
    });
  }

  /**
   * Returns the response of a call.
   * @throws the error that the server reports; `api.unreachable`
   */
  async answered<Data>(
    call: Promise<{ readonly data?: Data; readonly error?: unknown; readonly response: Response }>,
  ): Promise<Data> {
    const { data, error, response } = await call.catch((cause: unknown) => {
      throw this.#unreachable(cause);
    });
    if (data !== undefined && response.ok) return data;
    throw isProblem(error)
      ? errorOf(error)
      : this.#unreachable(new Error(`it responded with status ${response.status}`));
  }

  /**
   * Waits for the change, and returns its result. @throws as {@link answered}, and why it failed
   */
  async done<Result>(
    call: Parameters<typeof this.answered<RunningOperation<Result>>>[0],
  ): Promise<Result> {
    let operation = await this.answered(call);
    while (operation.state === 'running') {
      await delay(pollMs);
      const path = { id: operation.id };
      const asked = this.calls.GET('/v1/operations/{id}', { params: { path } });
      operation = (await this.answered(asked)) as RunningOperation<Result>;
    }
    const { result, problem } = operation;
    if (problem !== null) throw errorOf(problem);
    return result as Result;
  }

  /** Steers a running migration or rollout. @throws as {@link done} */
  steer<Path extends SteeringPath>(path: Path, request: SteeringRequest<Path>): Promise<Accepted> {
    // One path's type stands in for all. The caller's types have already checked subject and body.
    const {
      path: subject,
      body = {},
      options,
    } = request as unknown as SteeringRequest<typeof anyPath>;
    const params = { path: subject, header: keyHeader(options) };
    return this.done(this.calls.POST(path as typeof anyPath, { params, body }));
  }

  /** Collects the newest `limit` items of a list, page by page. @throws as {@link answered} */
  async listed<Item>(
    limit: number,
    pageOf: (query: {
      limit: number;
      cursor?: string;
    }) => Parameters<typeof this.answered<ListPage<Item>>>[0],
  ): Promise<Item[]> {
    const found: Item[] = [];
    let cursor: string | null = null;
    do {
      const query = {
        limit: Math.min(limit - found.length, pageItems),
        ...(cursor !== null && { cursor }),
      };
      const page: ListPage<Item> = await this.answered(pageOf(query));
      found.push(...page.items);
      cursor = page.next;
    } while (cursor !== null && found.length < limit);
    return found;
  }

  /** Yields the newest complete state each time, until the last. @throws as {@link answered} */
  async *events<State>(path: string, signal?: AbortSignal): AsyncGenerator<State> {
    await this.#reach().catch((cause: unknown) => {
      throw this.#unreachable(cause);
    });
    const options = {
      url: new URL(this.#place.url + path),
      headers: authorization(this.#place),
      ...(signal !== undefined && { signal }),
    };
    for await (const event of eventsOf(options)) {
      if ('data' in event) yield JSON.parse(event.data) as State;
      else if (isProblem(event.refused)) throw errorOf(event.refused);
      else throw this.#unreachable(new Error(`it responded with status ${event.status}`));
    }
  }

  /** Checks that the server is reachable, before the first call. Any response counts. */
  async #reach(): Promise<void> {
    const signal = AbortSignal.timeout(reachWithinMs);
    this.#reached ??= fetch(`${this.#place.url}/healthz`, { signal }).then((response) =>
      response.body?.cancel(),
    );
    try {
      await this.#reached;
    } catch (cause) {
      this.#reached = null;
      throw signal.aborted ? new Error(`no answer within ${reachWithinMs / 1000} s`) : cause;
    }
  }

  #unreachable(cause: unknown): Error {
    const of = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause;
    const reason = messageOf(of);
    return fail('api.unreachable', { url: this.#place.url, reason }, { cause });
  }
}

interface ListPage<Item> {
  readonly items: Item[];
  readonly next: string | null;
}

/** Resources that only answer whether a request was accepted. */
type SteeringPath = {
  [Path in keyof paths]: paths[Path] extends { post: Steering } ? Path : never;
}[keyof paths];

interface Steering {
  readonly responses: {
    202: { content: { 'application/json': components['schemas']['SteeringOperation'] } };
  };
}

const anyPath = '/v1/clusters/{cluster}/pause';

type BodyOf<Path extends SteeringPath> =
  paths[Path]['post']['requestBody']['content']['application/json'];

/**
 * The arguments of a request that steers a run. `body` may be omitted if all its fields are
 * optional.
 */
type SteeringRequest<Path extends SteeringPath> = {
  readonly path: paths[Path]['post']['parameters']['path'];
  readonly options?: OperationOptions | undefined;
} & (Record<string, never> extends BodyOf<Path>
  ? { readonly body?: BodyOf<Path> }
  : { readonly body: BodyOf<Path> });

interface RunningOperation<Result> {
  readonly id: string;
  readonly state: 'running' | 'done' | 'failed';
  readonly result: Result | null;
  readonly problem: Problem | null;
}

/** Builds the idempotency header. Each change gets a new key, unless the caller repeats one. */
export function keyHeader(options?: OperationOptions): { 'idempotency-key': string } {
  return { 'idempotency-key': options?.operationId ?? randomUUID() };
}

function authorization({ token }: ApiPlace): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

function isProblem(error: unknown): error is Problem {
  return typeof error === 'object' && error !== null && 'code' in error && 'detail' in error;
}

/** Rebuilds the server's error. An error from a later release is built from its own description. */
function errorOf({ code, detail, details, errors }: Problem): Error {
  if (!isCode(code)) return fail('request.invalid', { reason: `${detail} (${code})` });
  const fields = (errors ?? []).map((field) => `${field.pointer} ${field.detail}`);
  if (code !== 'request.invalid' || fields.length === 0) return new QuorumshiftError(code, details);
  return new QuorumshiftError(code, { reason: fields.join('; ') });
}

function isCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorRegistry, code);
}
