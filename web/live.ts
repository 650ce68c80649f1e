/**
 * The state of what the page shows, as the server sends it. A tab has one stream, which is closed
 * while the tab is hidden; after a loss of the connection it is opened again.
 */
import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';

import { isEventStream, isProblem, isRunReport } from '../client/http/own-responses.ts';
import { serverSentEvents } from '../client/http/server-sent-events.ts';
import { applyPatch, type JsonPatch } from '../core/text/json-patch.ts';
import { Refusal, request } from './api.ts';
import { isUnanswered, LastStatus } from './last-status.ts';

/** Before another connection. */
const retryMs = 2_000;

/** The server sends a comment every 10 s; a connection that is silent for longer is lost. */
const silenceMs = 25_000;

/** `none`: the page that is shown follows nothing. */
export type Connection = 'none' | 'connecting' | 'live' | 'lost' | 'ended';

export const connection = signal<Connection>('none');

/** When the state that is shown arrived. */
export const updatedAt = signal<number | null>(null);

/** Since when the run's workflow has not answered; null if it has. */
export const unansweredSince = signal<number | null>(null);

/** Raised to open a stream again that has ended, because a resume has continued its run. */
const openings = signal(0);

export function followAgain(): void {
  if (connection.value !== 'live') openings.value += 1;
}

export interface Live<State> {
  /** Null before the first one. */
  readonly state: State | null;
  /** Why there is none. */
  readonly refusal: Refusal | null;
}

/** @param path of a stream of the API, such as `/v1/overview/events` */
export function useLive<State>(path: string): Live<State> {
  const [live, setLive] = useState<Live<State>>({ state: null, refusal: null });
  useEffect(() => {
    const end = new AbortController();
    setLive({ state: null, refusal: null });
    updatedAt.value = null;
    unansweredSince.value = null;
    connection.value = 'connecting';
    const stream = new LiveStream<State>(path, end.signal, setLive);
    void stream.follow();
    return () => {
      end.abort();
      connection.value = 'none';
    };
  }, [path, openings.value]);
  return live;
}

class LiveStream<State> {
  readonly #path: string;
  readonly #end: AbortSignal;
  readonly #tell: (news: Live<State>) => void;
  readonly #lastStatus = new LastStatus();
  /** The newest state and its id. */
  #last: { readonly id: string | null; readonly state: State } | null = null;

  constructor(path: string, end: AbortSignal, tell: (news: Live<State>) => void) {
    this.#path = path;
    this.#end = end;
    this.#tell = tell;
  }

  async follow(): Promise<void> {
    let isSecond = false;
    for (;;) {
      await untilVisible(this.#end);
      if (this.#end.aborted) return;
      const outcome = await this.#connect();
      if (this.#end.aborted) return;
      // So ends the stream of a run that is over, too: the next answer says which it is.
      isSecond = outcome === 'closed' && !isSecond;
      if (isSecond) continue;
      const ended = this.#last === null ? 'none' : 'ended';
      if (!document.hidden) connection.value = outcome === 'ended' ? ended : 'lost';
      if (outcome === 'ended') return;
      if (!document.hidden) await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }

  /** Reads one connection to its end. */
  async #connect(): Promise<'closed' | 'lost' | 'ended'> {
    const cut = new AbortController();
    const look = () => {
      if (document.hidden || this.#end.aborted) cut.abort();
    };
    document.addEventListener('visibilitychange', look);
    this.#end.addEventListener('abort', look);
    try {
      const last = this.#last?.id ?? null;
      const headers = last === null ? {} : { 'last-event-id': last };
      const path = `${this.#path}?patches=true`;
      const response = await request(path, { headers, signal: cut.signal });
      if (response.status === 204) return hasEnded(this.#last?.state) ? 'ended' : 'lost';
      if (!isEventStream(response) || response.body === null) return await this.#refuse(response);
      connection.value = 'live';
      await this.#read(response.body, cut);
      return 'closed';
    } catch {
      return 'lost';
    } finally {
      cut.abort();
      document.removeEventListener('visibilitychange', look);
      this.#end.removeEventListener('abort', look);
    }
  }

  async #read(body: ReadableStream<Uint8Array>, cut: AbortController): Promise<void> {
    // A connection that a phone has lost stays open without a word.
    const silent = () => setTimeout(() => cut.abort(), silenceMs);
    let timer = silent();
    for await (const { id, type, data } of serverSentEvents(body)) {
      clearTimeout(timer);
      timer = silent();
      if (this.#end.aborted) break;
      if (data === '') continue;
      const news: unknown = JSON.parse(data);
      const isPatch = type === 'patch' && this.#last !== null;
      const state = isPatch ? applyPatch(this.#last?.state, news as JsonPatch) : news;
      this.#last = { id, state: state as State };
      updatedAt.value = Date.now();
      const shown = this.#lastStatus.shown(state);
      unansweredSince.value = isUnanswered(state) ? (unansweredSince.value ?? Date.now()) : null;
      this.#tell({ state: shown as State, refusal: null });
    }
    clearTimeout(timer);
  }

  /** Shows a refusal by the API itself. Any other response is tried again. */
  async #refuse(response: Response): Promise<'lost' | 'ended'> {
    if (response.status >= 500 || response.status === 429) return 'lost';
    const body: unknown = await response.json().catch(() => null);
    if (!isProblem(body)) return 'lost';
    this.#tell({ state: null, refusal: new Refusal(body) });
    return 'ended';
  }
}

function hasEnded(state: unknown): boolean {
  return isRunReport(state) && (state as { readonly run: string }).run !== 'running';
}

async function untilVisible(end: AbortSignal): Promise<void> {
  while (document.hidden && !end.aborted) {
    await new Promise<void>((resolve) => {
      document.addEventListener('visibilitychange', () => resolve(), { once: true });
      end.addEventListener('abort', () => resolve(), { once: true });
    });
  }
}
