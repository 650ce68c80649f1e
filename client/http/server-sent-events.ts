/** Parses server-sent events. Uses web streams, because browsers also run this code. */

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
  let rest = '';
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const blocks = (rest + decoder.decode(value, { stream: true })).split('\n\n');
      rest = blocks.pop() ?? '';
      for (const block of blocks) yield eventOf(block);
    }
  } catch {
    // The connection was lost, and the caller reconnects.
  } finally {
    await reader.cancel().catch(() => {});
  }
}

function eventOf(block: string): ServerSentEvent {
  const fields = block.split('\n').map((line) => /^(\w*): ?(.*)$/.exec(line));
  const valuesOf = (name: string) =>
    fields.flatMap((field) => (field?.[1] === name ? [field[2] ?? ''] : []));
  const lastOf = (name: string) => valuesOf(name).at(-1) ?? null;
  return { id: lastOf('id'), type: lastOf('event'), data: valuesOf('data').join('\n') };
}
