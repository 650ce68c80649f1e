/** Calls to the HTTP API, typed by its OpenAPI document. A refusal is thrown as the same error. */
import { randomUUID } from 'node:crypto';

import createClient, { type Client } from 'openapi-fetch';

import { hasCode } from '../../core/errors.ts';
import type { Accepted } from '../../workflows/messages.ts';
import type { CallOptions, RunSubject } from '../run-names.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';
import { responseError, unreachableError, type Problem } from './api-errors.ts';
import { eventsOf, type Source } from './event-source.ts';
import type { components, paths } from './gen/paths.ts';
import { hasFields, isRunResult } from './own-responses.ts';
import {
  FailedResponse,
  pause,
  RequestGuard,
  retrying,
  usualRetryMs,
  type Retries,
} from './retries.ts';

/** The maximum number of items in a page. */
const pageItems = 200;

/** The polling interval of an operation in progress. */
const pollMs = 300;

/** The length of one wait for a result. Some proxies end a request after 30 s. */
const waitSeconds = 20;

/** The least time between two waits, in case a proxy drops the header that asks for them. */
const waitAgainMs = 1_000;

export interface ApiPlace {
  /** The API's address, such as `http://127.0.0.1:8240` */
  readonly url: string;
  /** The API token. If absent, the server must accept requests without a token. */
  readonly token?: string;
  /** How long a call is retried after a reset, 429, 502, 503 or 504. Defaults to a minute. */
  readonly retryMs?: number;
  /** Fails without a retry unless the address first answers within this time, as commands do. */
  readonly reachWithinMs?: number;
}

type Calls = Client<paths>;

type Call<Data> = Promise<{
  readonly data?: Data;
  readonly error?: unknown;
  readonly response: Response;
}>;

/** Tells the API's answer from a proxy's page with the status 200. */
type IsOwn = (body: unknown) => boolean;

export interface ReadOptions extends Partial<Retries> {
  readonly isOwn?: IsOwn;
}

/** The option of a wait that the API has answered. */
export const patiently = { retryMs: Infinity } as const;

type KeyHeader = { 'idempotency-key': string };

export class ApiConnection {
  /** Typed calls, which are sent once. Pass their results to {@link answered}. */
  readonly calls: Calls;
  readonly #place: ApiPlace;
  readonly #retryMs: number;
  #isReached = false;
  #wasAnswered = false;

  constructor(place: ApiPlace) {
    this.#place = { ...place, url: place.url.replace(/\/+$/, '') };
    this.#retryMs = place.retryMs ?? usualRetryMs;
    this.calls = createClient<paths>({
      baseUrl: this.#place.url,
      headers: authorization(place),
      fetch: (request) => fetch(request),
    });
  }

  /**
   * Returns the response of a call.
   * @throws the error that the server reports; `api.unreachable`, `api.failed`
   */
  async answered<Data>(call: Call<Data>, isOwn: IsOwn = () => true): Promise<Data> {
    const { data, error, response } = await call.catch((cause: unknown) => {
      throw unreachableError(this.#place.url, cause);
    });
    if (data === undefined || !response.ok || !isOwn(data))
      throw responseError(this.#place.url, error, response);
    this.#wasAnswered = true;
    return data;
  }

  /** Makes a call that may be repeated. @throws as {@link answered} */
  read<Data>(
    call: (calls: Calls, signal: AbortSignal) => Call<Data>,
    { isOwn, ...options }: ReadOptions = {},
  ): Promise<Data> {
    return this.#attempts((signal) => this.answered(call(this.calls, signal), isOwn), options);
  }

  /** Requests a change, with one key for all attempts. @throws as {@link done} */
  change<Result>(
    call: (calls: Calls, header: KeyHeader, signal: AbortSignal) => Call<RunningOperation<Result>>,
    options: OperationOptions & Partial<Retries> = {},
  ): Promise<Result> {
    const header = keyHeader(options);
    return this.#attempts(
      (signal) => this.done(call(this.calls, header, signal), options),
      options,
    );
  }

  async #attempts<Answer>(
    attempt: (signal: AbortSignal) => Promise<Answer>,
    { signal, retryMs = this.#retryMs }: Partial<Retries>,
  ): Promise<Answer> {
    await this.#reach();
    const guarded = (): Promise<Answer> => {
      const guard = new RequestGuard(signal);
      return attempt(guard.signal).finally(() => guard.close());
    };
    return retrying(guarded, { signal, retryMs, wasAnswered: this.#wasAnswered });
  }

  /**
   * Waits for the change, and returns its result. @throws as {@link answered}, and why it failed
   */
  async done<Result>(
    call: Call<RunningOperation<Result>>,
    { signal }: CallOptions = {},
  ): Promise<Result> {
    let operation = await this.answered(call, isOperation).catch((error: unknown) => {
      // An earlier attempt has arrived.
      if (!hasCode(error, 'idempotency.in-progress')) throw error;
      return this.#operation<Result>(error.details['operation']?.split('/').at(-1) ?? '', signal);
    });
    while (operation.state === 'running') operation = await this.#operation(operation.id, signal);
    const { result, problem } = operation;
    if (problem !== null) throw responseError(this.#place.url, problem, problem);
    return result as Result;
  }

  async #operation<Result>(id: string, outer?: AbortSignal): Promise<RunningOperation<Result>> {
    await pause(pollMs, outer);
    const params = { path: { id } };
    try {
      const found = this.read(({ GET }, signal) => GET('/v1/operations/{id}', { params, signal }), {
        signal: outer,
        isOwn: isOperation,
      });
      return (await found) as RunningOperation<Result>;
    } catch (error) {
      // Its server has died, so the change is retried as after a 503.
      if (hasCode(error, 'operation.not-found')) error.cause = new FailedResponse({ status: 503 });
      throw error;
    }
  }

  /**
   * Steers a running migration or rollout. Without the run's id, the request is sent only once,
   * because a late copy could reach the next run.
   * @throws as {@link done}
   */
  steer<Path extends SteeringPath>(route: Path, request: SteeringRequest<Path>): Promise<Accepted> {
    // One path's type stands in for all. The caller's types have already checked subject and body.
    const {
      path,
      body = {},
      options,
      ...run
    } = request as unknown as SteeringRequest<typeof anyPath>;
    const query = idQuery(run);
    return this.change(
      ({ POST }, header, signal) =>
        POST(route as typeof anyPath, { params: { path, query, header }, body, signal }),
      { ...options, ...(run.id == null && sentOnce) },
    );
  }

  /**
   * Asks until there is a result. The first request does not wait, so that its answer names the run
   * at once. After that answer, the wait outlasts any outage.
   * @throws as {@link answered}
   */
  async awaited<Result>(
    call: (
      calls: Calls,
      header: { prefer?: string },
      signal: AbortSignal,
    ) => Call<{ readonly result: Result | null }>,
    options?: CallOptions,
  ): Promise<Result> {
    const first = { ...options, isOwn: isRunResult };
    let { result } = await this.read((calls, signal) => call(calls, {}, signal), first);
    const [header, patient] = [{ prefer: `wait=${waitSeconds}` }, { ...first, ...patiently }];
    for (let nextMs = 0; result === null;) {
      await pause(nextMs - performance.now(), options?.signal);
      nextMs = performance.now() + waitAgainMs;
      ({ result } = await this.read((calls, signal) => call(calls, header, signal), patient));
    }
    return result;
  }

  /** Collects the newest `limit` items of a list, page by page. @throws as {@link answered} */
  async listed<Item>(
    limit: number,
    pageOf: (
      query: { limit: number; cursor?: string },
      signal: AbortSignal,
    ) => Call<ListPage<Item>>,
    options?: CallOptions,
  ): Promise<Item[]> {
    const found: Item[] = [];
    let cursor: string | null = null;
    do {
      const query = {
        limit: Math.min(limit - found.length, pageItems),
        ...(cursor !== null && { cursor }),
      };
      const page: ListPage<Item> = await this.read((_, signal) => pageOf(query, signal), options);
      found.push(...page.items);
      cursor = page.next;
    } while (cursor !== null && found.length < limit);
    return found;
  }

  /**
   * Yields the newest complete state each time, until the last.
   * @param path a function if it changes between connections
   * @throws as {@link answered}
   */
  async *events<State>(
    path: string | (() => string),
    signal?: AbortSignal,
    more: Pick<Source, 'retryMs' | 'isOver'> = {},
  ): AsyncGenerator<State> {
    await this.#reach();
    const { url } = this.#place;
    const source = {
      get url(): URL {
        return new URL(url + (typeof path === 'string' ? path : path()));
      },
      headers: authorization(this.#place),
      retryMs: this.#retryMs,
      wasAnswered: this.#wasAnswered,
      signal,
      ...more,
    };
    for await (const event of eventsOf(source)) {
      if (!('data' in event)) throw responseError(url, event.refused, event);
      const state = jsonOf(event.data);
      if (state !== null) yield state as State;
    }
  }

  /** Any response counts. */
  async #reach(): Promise<void> {
    const { url, reachWithinMs } = this.#place;
    if (reachWithinMs === undefined || this.#isReached) return;
    const signal = AbortSignal.timeout(reachWithinMs);
    try {
      await (await fetch(`${url}/healthz`, { signal })).body?.cancel();
      this.#isReached = true;
    } catch (cause) {
      const late = new Error(`no answer within ${reachWithinMs / 1000} s`);
      throw unreachableError(url, signal.aborted ? late : cause);
    }
  }
}

/** The option of a change that could take effect twice, or on another run. */
export const sentOnce = { retryMs: 0 } as const;

type RunId = Partial<Pick<RunSubject, 'id' | 'idName'>>;

export function idQuery({ id, idName }: RunId): Record<string, string> {
  return id == null || idName === undefined ? {} : { [idName]: id };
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
type SteeringRequest<Path extends SteeringPath> = RunId & {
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
export function keyHeader(options?: OperationOptions): KeyHeader {
  return { 'idempotency-key': options?.operationId ?? randomUUID() };
}

function isOperation(body: unknown): boolean {
  return hasFields(body, 'state', 'problem');
}

/** Null for an event that is not from the API. */
function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function authorization({ token }: ApiPlace): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}
