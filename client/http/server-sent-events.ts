/** Parses server-sent events. Uses web streams, because browsers also run this code. */
import { createParser } from 'eventsource-parser';

export interface ServerSentEvent {
  readonly id: string | null;
  /** The event's type, such as `state`; null for a comment. */
  readonly type: string | null;
  /** The event's data. Empty for a comment. */
  readonly data: string;
}

/** The events of one connection. The sequence ends if the connection breaks. */
export async function* serverSentEvents(
  body: ReadableStream<Uint8Array>,
): AsyncGenerator<ServerSentEvent> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  const parsed: ServerSentEvent[] = [];
  const parser = createParser({
    onEvent: ({ id = null, event: type = null, data }) => parsed.push({ id, type, data }),
    onComment: () => parsed.push({ id: null, type: null, data: '' }),
  });
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      parser.feed(decoder.decode(value, { stream: true }));
      yield* parsed.splice(0);
    }
  } catch {
    // The connection was lost, and the caller reconnects.
  } finally {
    await reader.cancel().catch(() => {});
  }
}
