/**
 * Reads server-sent events. After a lost connection it reconnects with the id of the last event,
 * and the server responds with the newest state.
 */
import { responseError, unreachableError } from './api-errors.ts';
import { isEventStream } from './own-responses.ts';
import { isRefusal, pause, RequestGuard, retrying, type Retries } from './retries.ts';
import { serverSentEvents } from './server-sent-events.ts';

/** The delay before reconnecting. */
const reconnectMs = 2_000;

export type StreamEvent =
  | { readonly data: string }
  /** The API refused the stream with this problem. */
  | { readonly status: number; readonly refused: unknown };

/** `retryMs` limits only the first connection. */
export interface Source extends Partial<Retries> {
  /** Read again for each connection. */
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  /** Whether the last state was final. Until then, a 204 is not believed. */
  readonly isOver?: () => boolean;
}

interface Connected {
  readonly response: Response;
  readonly guard: RequestGuard;
  readonly refused?: unknown;
}

/**
 * Ends when the server reports that no more events will come, or when `signal` is aborted.
 * @throws the last error, if no connection succeeds
 */
export async function* eventsOf(source: Source): AsyncGenerator<StreamEvent> {
  const { signal, wasAnswered = false } = source;
  let last: string | null = null;
  for (let { retryMs = Infinity } = source; ; retryMs = Infinity) {
    const retries = { retryMs, signal, wasAnswered };
    const opened = await retrying(() => connect(source, last), retries).catch((error: unknown) => {
      if (signal?.aborted !== true) throw error;
      return null;
    });
    if (opened === null) return;
    const { response, guard, refused } = opened;
    try {
      if (!response.ok) yield { status: response.status, refused };
      if (!response.ok || response.body === null) return;
      for await (const event of serverSentEvents(response.body)) {
        guard.heard();
        if (event.id !== null) last = event.id;
        if (event.data !== '') yield { data: event.data };
      }
    } finally {
      guard.close();
    }
    await pause(reconnectMs, signal);
  }
}

async function connect(source: Source, last: string | null): Promise<Connected> {
  const { url, headers, signal, isOver = () => last !== null } = source;
  const guard = new RequestGuard(signal);
  const response = await fetch(url, {
    headers: { ...headers, ...(last !== null && { 'last-event-id': last }) },
    signal: guard.signal,
  }).catch((cause: unknown) => {
    guard.close();
    throw unreachableError(url.origin, cause);
  });
  if (isEventStream(response) || (response.status === 204 && isOver())) return { response, guard };
  const body: unknown = await response.json().catch(() => null);
  guard.close();
  const error = responseError(url.origin, body, response);
  if (!response.ok && isRefusal(error)) return { response, guard, refused: body };
  throw error;
}
