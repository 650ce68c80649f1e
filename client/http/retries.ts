/** The only place that decides whether a failed call is sent again, and when. */
import { setTimeout as delay } from 'node:timers/promises';

import { hasCode } from '../../core/errors.ts';
import type { CallOptions } from '../run-names.ts';

/** The API's rate limit has a window of this length. */
export const usualRetryMs = 60_000;

const [firstPauseMs, longestPauseMs] = [200, 2_000];

/** A connection that is silent for this long is lost. Waits and streams answer sooner. */
const silentMs = 45_000;

const passingStatuses: ReadonlySet<number> = new Set([429, 502, 503, 504]);

/** Before a wait has begun, an unknown name or a bad certificate is taken for a mistake. */
const passingCodes: readonly RegExp[] = [
  /^E(CONN(RESET|REFUSED|ABORTED)|PIPE|TIMEDOUT|AI_AGAIN|(HOST|NET)(UNREACH|DOWN))$/,
  /^UND_ERR_(SOCKET|\w+_TIMEOUT|RES_CONTENT_LENGTH_MISMATCH)$/,
];

/** The cause of an error that a response has reported. */
export class FailedResponse extends Error {
  readonly status: number;
  readonly retryAfterMs: number;

  constructor({ status, headers }: { readonly status: number; readonly headers?: Headers }) {
    super(`it responded with status ${status}`);
    this.status = status;
    const after = headers?.get('retry-after') ?? '';
    const afterMs = /^\d+$/.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now();
    this.retryAfterMs = afterMs || 0;
  }
}

export interface Retries extends CallOptions {
  /**
   * No attempt begins later than this after the first. Infinity is for a wait that the API has
   * answered before, which only a refusal by the API itself ends.
   */
  readonly retryMs: number;
  /** The address has been right before, so a proxy's 404 means that its backend is restarting. */
  readonly wasAnswered?: boolean;
}

/** @throws the last attempt's error, or the signal's reason */
export async function retrying<Answer>(
  attempt: () => Promise<Answer>,
  retries: Retries,
): Promise<Answer> {
  const { retryMs, signal } = retries;
  const untilMs = performance.now() + retryMs;
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
    signal?.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      signal?.throwIfAborted();
      const leftMs = untilMs - performance.now();
      if (!mayPass(error, retries) || !(leftMs > 0)) throw error;
      const leastMs = responseIn(error)?.retryAfterMs ?? 0;
      const wantedMs = Math.max(leastMs, pauseMs * (0.5 + Math.random() / 2));
      await pause(Math.min(wantedMs, leftMs, usualRetryMs), signal);
    }
  }
}

function mayPass(error: unknown, { retryMs, wasAnswered = false }: Retries): boolean {
  const isUnreachable = hasCode(error, 'api.unreachable');
  const status = responseIn(error)?.status;
  if (retryMs === Infinity) return isUnreachable || (status !== undefined && !isRefusal(error));
  if (status === undefined) return hasPassingCode(error);
  return passingStatuses.has(status) || (status === 404 && isUnreachable && wasAnswered);
}

/** Whether the API itself has answered, and would answer the same again. */
export function isRefusal(error: unknown): boolean {
  const status = responseIn(error)?.status ?? Infinity;
  return status < 500 && status !== 429 && !hasCode(error, 'api.unreachable');
}

function responseIn(error: unknown): FailedResponse | null {
  if (error instanceof FailedResponse) return error;
  return error instanceof Error ? responseIn(error.cause) : null;
}

function hasPassingCode(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code = 'code' in error ? String(error.code) : '';
  return passingCodes.some((one) => one.test(code)) || hasPassingCode(error.cause);
}

/** Ends early, and without an error, if the signal is aborted. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  await delay(Math.max(0, ms), null, { signal }).catch(() => {});
}

/** Ends one request if its caller aborts it, or if its connection stays silent. */
export class RequestGuard {
  readonly #ending = new AbortController();
  readonly signal: AbortSignal = this.#ending.signal;
  readonly #outer: AbortSignal | undefined;
  readonly #abort = (): void => this.#ending.abort(this.#outer?.reason);
  readonly #timer = setTimeout(() => {
    const error = new Error(`no answer within ${silentMs / 1000} s`);
    this.#ending.abort(Object.assign(error, { code: 'ETIMEDOUT' }));
  }, silentMs).unref();

  constructor(outer?: AbortSignal) {
    this.#outer = outer;
    if (outer?.aborted === true) this.#abort();
    outer?.addEventListener('abort', this.#abort);
  }

  heard(): void {
    this.#timer.refresh();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#outer?.removeEventListener('abort', this.#abort);
  }
}
