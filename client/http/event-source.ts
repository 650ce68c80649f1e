/**
 * Reads server-sent events. After a lost connection it reconnects with the id of the last event,
 * and the server responds with the newest state.
 */
import { responseError, unreachableError } from './api-errors.ts';
import { pause, RequestGuard, retrying, type Retries } from './retries.ts';
import { serverSentEvents } from './server-sent-events.ts';

/** The delay before reconnecting. */
const reconnectMs = 2_000;

export type StreamEvent =
  | { readonly data: string }
  /** The server refused the stream. This is its response, if that is JSON. */
  | { readonly status: number; readonly refused: unknown };

/** `retryMs` limits only the first connection. */
interface Source extends Partial<Retries> {
  /** Read again for each connection. */
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Ends when the server reports that no more events will come, or when `signal` is aborted.
 * @throws the last error, if no connection succeeds
 */
export async function* eventsOf(source: Source): AsyncGenerator<StreamEvent> {
  const { signal } = source;
  let last: string | null = null;
  for (let { retryMs = Infinity } = source; ; retryMs = Infinity) {
    const opened = await retrying(() => connect(source, last), { retryMs, signal }).catch(
      (error: unknown) => {
        if (signal?.aborted !== true) throw error;
        return null;
      },
    );
    if (opened === null) return;
    const { response, guard } = opened;
    try {
      if (!response.ok) yield { status: response.status, refused: await bodyOf(response) };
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

async function connect(
  { url, headers, signal }: Source,
  last: string | null,
): Promise<{ response: Response; guard: RequestGuard }> {
  const guard = new RequestGuard(signal);
  const response = await fetch(url, {
    headers: { ...headers, ...(last !== null && { 'last-event-id': last }) },
    signal: guard.signal,
  }).catch((cause: unknown) => {
    guard.close();
    throw unreachableError(url.origin, cause);
  });
  if (response.status < 500 && response.status !== 429) return { response, guard };
  const body = await bodyOf(response);
  guard.close();
  throw responseError(url.origin, body, response);
}

function bodyOf(response: Response): Promise<unknown> {
  return response.json().catch(() => null);
}
