/**
 * Reads server-sent events. After a lost connection it reconnects with the id of the last event,
 * and the server responds with the newest state.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { serverSentEvents } from './server-sent-events.ts';

/** The delay before reconnecting, unless the server sets another. */
const retryMs = 2_000;

export type StreamEvent =
  | { readonly data: string }
  /** The server refused the stream. This is its response, if that is JSON. */
  | { readonly status: number; readonly refused: unknown };

interface Source {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** Ends when the server reports that no more events will come, or when `signal` is aborted. */
export async function* eventsOf(source: Source): AsyncGenerator<StreamEvent> {
  let last: string | null = null;
  while (source.signal?.aborted !== true) {
    const response = await connect(source, last);
    if (response?.status === 204) return;
    if (response !== null && !response.ok && response.status < 500) {
      const refused: unknown = await response.json().catch(() => null);
      yield { status: response.status, refused };
      return;
    }
    if (response?.ok === true && response.body !== null) {
      for await (const event of serverSentEvents(response.body)) {
        if (event.id !== null) last = event.id;
        if (event.data !== '') yield { data: event.data };
      }
    }
    await delay(retryMs, null, source.signal === undefined ? {} : { signal: source.signal }).catch(
      () => {},
    );
  }
}

/** Returns null if the server is currently unreachable. */
async function connect({ url, headers, signal }: Source, last: string | null) {
  return fetch(url, {
    headers: { ...headers, ...(last !== null && { 'last-event-id': last }) },
    ...(signal !== undefined && { signal }),
  }).catch(() => null);
}
