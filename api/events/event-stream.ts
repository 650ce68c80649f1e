/**
 * Server-sent events. Each event is a complete state, and its id is the state's digest. A client
 * that reconnects with `Last-Event-ID` therefore needs no history. It gets the newest state, unless
 * it already has it. A slow client costs the memory of one state. Each subject is read once a
 * second, however many clients watch it.
 *
 * A client that requests patches gets a patch instead of a state if it has the previous state. The
 * overview of a thousand clusters is about 150 KB, and one of them changes nearly every second.
 *
 * A client that requests readings also learns of each read that found no change or failed. Without
 * them, a state that no longer changes looks like one that can no longer be read.
 */
import type { ServerResponse } from 'node:http';

import type { FastifyReply, FastifyRequest } from 'fastify';

import { fail, messageOf } from '../../core/errors.ts';
import type { Problem } from '../../schemas/http/problem.ts';
import { limits } from '../limits.ts';
import {
  eventOf,
  oneLine,
  Subject,
  type Event,
  type Listener,
  type Seen,
} from './event-subject.ts';

/** Proxies close connections that are idle for a minute, some after 30 s. */
const heartbeatMs = 10_000;

/** A client that reads nothing for this long is disconnected. */
const stalledMs = 60_000;

/** How long a client waits before it reconnects. */
const retryMs = 2_000;

const streamType = 'text/event-stream';

type Explain = (error: unknown) => Problem;

export class EventStreams {
  readonly #subjects = new Map<string, Subject>();
  readonly #open = new Set<Pick<Stream, 'end'>>();
  /** The owner of each stream, recorded before its first state is read. */
  readonly #places = new Set<{ readonly by: string }>();
  #closed = false;

  get size(): number {
    return this.#places.size;
  }

  /**
   * Streams the subject's states until the subject ends, the client disconnects, `allowed` returns
   * false, or the server stops. The first state is read before the response starts.
   * @throws the error of the first `read`; `api.overloaded`
   */
  async serve(
    request: FastifyRequest,
    reply: FastifyReply,
    watched: {
      /** Streams of the same subject share one read. */
      readonly subject: string;
      readonly read: () => Promise<Seen>;
      readonly allowed: () => Promise<boolean>;
      readonly takesPatches?: boolean;
      /** Given if the client takes readings. */
      readonly explain?: Explain | undefined;
      /** The watcher, so that no single caller can take all streams. */
      readonly by: string;
    },
  ): Promise<void> {
    const place = this.#take(watched.by);
    try {
      await this.#answer(request, reply, watched);
    } finally {
      this.#places.delete(place);
    }
  }

  /**
   * Keeps a request open for `wait`, and counts it as a stream.
   * @returns null if the time runs out, the client disconnects, or the server stops
   * @throws the error of `wait`; `api.overloaded`
   */
  async hold<Answer>(
    reply: FastifyReply,
    { by, forMs }: { readonly by: string; readonly forMs: number },
    wait: (signal: AbortSignal) => Promise<Answer>,
  ): Promise<Answer | null> {
    const place = this.#take(by);
    const ending = new AbortController();
    const held = { end: (): void => ending.abort() };
    const timer = setTimeout(held.end, this.#closed || reply.raw.destroyed ? 0 : forMs);
    reply.raw.once('close', held.end);
    this.#open.add(held);
    try {
      return await wait(ending.signal);
    } catch (error) {
      if (!ending.signal.aborted) throw error;
      // A kept connection would delay the server's shutdown.
      if (this.#closed) void reply.header('connection', 'close');
      return null;
    } finally {
      clearTimeout(timer);
      this.#open.delete(held);
      this.#places.delete(place);
    }
  }

  /** Ends every stream. The clients reconnect. */
  close(): void {
    this.#closed = true;
    for (const stream of this.#open) stream.end();
  }

  /** Call this before any await, so that concurrent requests are counted too. */
  #take(by: string): { readonly by: string } {
    const { streams, streamsOfOne } = limits;
    if (this.#places.size >= streams) {
      throw fail('api.overloaded', { most: streams, what: 'streams' });
    }
    let own = 0;
    for (const other of this.#places) if (other.by === by) own += 1;
    if (own >= streamsOfOne) {
      throw fail('api.overloaded', { most: streamsOfOne, what: 'streams per token' });
    }
    const place = { by };
    this.#places.add(place);
    return place;
  }

  async #answer(
    request: FastifyRequest,
    reply: FastifyReply,
    watched: {
      readonly subject: string;
      readonly read: () => Promise<Seen>;
      readonly allowed: () => Promise<boolean>;
      readonly takesPatches?: boolean;
      readonly explain?: Explain | undefined;
    },
  ): Promise<void> {
    // A subject that others already watch is not read again, because its state is recent.
    const known = this.#subjects.get(watched.subject)?.recent ?? null;
    const { first, isOver } =
      known === null ? firstOf(await watched.read()) : { first: known, isOver: known.ended };
    const last = request.headers['last-event-id'];
    if (isOver && last === first.id) {
      // Only this response stops a browser from reconnecting.
      await reply.code(204).send();
      return;
    }
    if (request.method === 'HEAD') {
      await reply.type(streamType).send('');
      return;
    }
    reply.hijack();
    // The client has already disconnected, and no further event would report that.
    if (reply.raw.destroyed) return;
    const stream = new Stream(reply.raw, typeof last === 'string' ? last : null, watched);
    this.#open.add(stream);
    stream.see(first);
    if (this.#closed) stream.end();
    else if (!first.ended) this.#watch(watched, first, stream);
    await stream.closed;
    this.#open.delete(stream);
  }

  #watch(
    { subject: name, read }: { readonly subject: string; readonly read: () => Promise<Seen> },
    first: Event,
    stream: Stream,
  ): void {
    let subject = this.#subjects.get(name);
    const fresh = subject === undefined;
    subject ??= new Subject(read, first);
    const watched = subject;
    watched.listeners.add(stream);
    if (fresh) {
      this.#subjects.set(name, watched);
      watched.begin();
    }
    void stream.closed.then(() => {
      watched.listeners.delete(stream);
      if (watched.listeners.size > 0) return;
      watched.end();
      if (this.#subjects.get(name) === watched) this.#subjects.delete(name);
    });
  }
}

function firstOf(seen: Seen): { first: Event; isOver: boolean } {
  const ended = seen.ended && seen.isSilent !== true;
  return { first: eventOf({ ...seen, ended }), isOver: seen.ended };
}

/** One client's stream. If the client falls behind, only the newest state is kept. */
class Stream implements Listener {
  readonly closed: Promise<void>;
  readonly #response: ServerResponse;
  readonly #allowed: () => Promise<boolean>;
  readonly #takesPatches: boolean;
  readonly #explain: Explain | undefined;
  readonly #heartbeat: NodeJS.Timeout;
  #told: string | null;
  #pending: Event | null = null;
  /** When the client stopped reading, on a monotonic clock. */
  #blockedSince: number | null = null;
  #delivering = false;
  #problem: string | null = null;

  constructor(
    response: ServerResponse,
    last: string | null,
    options: {
      readonly allowed: () => Promise<boolean>;
      readonly takesPatches?: boolean;
      readonly explain?: Explain | undefined;
    },
  ) {
    this.#response = response;
    this.#allowed = options.allowed;
    this.#takesPatches = options.takesPatches ?? false;
    this.#explain = options.explain;
    this.#told = last;
    response.writeHead(200, {
      'content-type': streamType,
      'cache-control': 'no-store',
      // A kept connection would delay the server's shutdown, which ends the stream first.
      connection: 'close',
      'x-accel-buffering': 'no',
    });
    this.#write(`retry: ${retryMs}\n\n`);
    this.#heartbeat = setInterval(() => void this.#beat(), heartbeatMs);
    response.on('drain', () => {
      this.#blockedSince = null;
      void this.#deliver();
    });
    this.closed = new Promise((resolve) => {
      response.once('close', () => {
        clearInterval(this.#heartbeat);
        resolve();
      });
      response.once('error', () => response.destroy());
    });
  }

  see(event: Event): void {
    this.#problem = null;
    if (event.id === this.#told && !event.ended && this.#pending === null) {
      this.#tellReading(null);
      return;
    }
    this.#pending = event;
    void this.#deliver();
  }

  fail(error: unknown): void {
    this.#tellReading(this.#explain?.(error) ?? null);
    const says = messageOf(error);
    if (this.#blockedSince !== null || says === this.#problem) return;
    this.#problem = says;
    this.#write(`: cannot ask now: ${says.replaceAll(/\s+/g, ' ')}\n\n`);
  }

  /** A client that does not read would never see the end, and would delay the server's shutdown. */
  end(): void {
    if (this.#blockedSince !== null) this.#response.destroy();
    else if (!this.#response.writableEnded) this.#response.end();
  }

  #tellReading(problem: Problem | null): void {
    if (this.#explain === undefined || this.#blockedSince !== null) return;
    this.#write(`event: reading\ndata: ${oneLine({ problem })}\n\n`);
  }

  async #deliver(): Promise<void> {
    if (this.#delivering) return;
    this.#delivering = true;
    while (this.#pending !== null && this.#blockedSince === null && (await this.#mayGoOn())) {
      const event: Event = this.#pending;
      this.#pending = null;
      this.#write(`id: ${event.id}\n${this.#textOf(event)}\n\n`);
      this.#told = event.id;
      if (event.ended) this.#response.end();
    }
    this.#delivering = false;
  }

  #textOf({ data, patch }: Event): string {
    const hasBefore = this.#takesPatches && patch !== null && patch.before === this.#told;
    const isShorter = hasBefore && patch.text.length < data.length;
    return isShorter ? `event: patch\ndata: ${patch.text}` : `event: state\ndata: ${data}`;
  }

  /** A client that does not read needs no heartbeat, and is tolerated only for a while. */
  async #beat(): Promise<void> {
    if (!(await this.#mayGoOn())) return;
    if (this.#blockedSince === null) this.#write(': still here\n\n');
    else if (performance.now() - this.#blockedSince >= stalledMs) this.#response.destroy();
  }

  /** A token that was revoked, or has expired, sees nothing more. */
  async #mayGoOn(): Promise<boolean> {
    if (this.#response.writableEnded) return false;
    const allowed = await this.#allowed().catch(() => false);
    if (!allowed) this.end();
    return allowed && !this.#response.writableEnded;
  }

  #write(text: string): void {
    if (this.#response.writableEnded || this.#response.write(text)) return;
    this.#blockedSince ??= performance.now();
  }
}
