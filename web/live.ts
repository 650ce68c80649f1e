/**
 * The state of what the page shows, as the server sends it. A tab has one stream, which is closed
 * while the tab is hidden. It is opened again after a loss of the connection, and also after its
 * run has ended or was not found, because somebody may resume or start that.
 */
import { useEffect, useState } from 'preact/hooks';

import { isEventStream, isProblem, isRunReport } from '../client/http/own-responses.ts';
import { serverSentEvents } from '../client/http/server-sent-events.ts';
import { applyPatch, type JsonPatch } from '../core/text/json-patch.ts';
import { Refusal, request, type Problem } from './api.ts';
import { useSource, type Source } from './freshness.ts';
import { LastStatus, silenceOf } from './last-status.ts';
import { repeatWhileVisible } from './visibility.ts';

/** Before another connection. */
const retryMs = 2_000;

/** Between two looks at a run that has ended or has not begun. */
const closedEveryMs = 4_000;

/** The server sends a comment every 10 s; a connection that is silent for longer is lost. */
const silenceMs = 25_000;

const lostText = 'Connection lost, reconnecting';

export interface Live<State> {
  /** Null before the first one. It stays while no newer one can be read. */
  readonly state: State | null;
  /** Why there is none. */
  readonly refusal: Refusal | null;
}

/**
 * @param path of a stream of the API, such as `/v1/overview/events`
 * @param name what it shows, such as `this rollout`
 */
export function useLive<State>(path: string, name: string): Live<State> {
  const [live, setLive] = useState<Live<State>>({ state: null, refusal: null });
  const source = useSource({ name, everyMs: 1_000, isStream: true });
  useEffect(() => {
    const end = new AbortController();
    const stream = new LiveStream<State>({ path, source, end: end.signal, tell: setLive });
    void repeatWhileVisible(() => stream.connect(), end.signal);
    return () => end.abort();
  }, [path]);
  return live;
}

interface Following<State> {
  readonly path: string;
  readonly source: Source;
  readonly end: AbortSignal;
  readonly tell: (news: Live<State>) => void;
}

class LiveStream<State> {
  readonly #following: Following<State>;
  readonly #lastStatus = new LastStatus();
  /** The newest state and its id. */
  #last: { readonly id: string | null; readonly state: State } | null = null;

  constructor(following: Following<State>) {
    this.#following = following;
  }

  /** Reads one connection to its end. @returns the time until the next one */
  async connect(): Promise<number> {
    const { path, end } = this.#following;
    const cut = new AbortController();
    document.addEventListener('visibilitychange', () => cut.abort(), { signal: cut.signal });
    end.addEventListener('abort', () => cut.abort(), { signal: cut.signal });
    // A connection that a phone has lost stays open without a word.
    let timer: ReturnType<typeof setTimeout> | undefined;
    const heard = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => cut.abort(), silenceMs);
    };
    try {
      heard();
      const last = this.#last?.id ?? null;
      const headers = last === null ? {} : { 'last-event-id': last };
      const asked = { headers, signal: cut.signal };
      const response = await request(`${path}?patches=true&readings=true`, asked);
      if (response.status === 204 && hasEnded(this.#last?.state)) {
        this.#confirm();
        return closedEveryMs;
      }
      if (!isEventStream(response) || response.body === null) return await this.#refuse(response);
      let hasNews = false;
      for await (const { id, type, data } of serverSentEvents(response.body)) {
        heard();
        if (data !== '' && !end.aborted) this.#take({ id, type, news: JSON.parse(data) });
        hasNews ||= data !== '';
      }
      if (hasNews && hasEnded(this.#last?.state)) return retryMs;
    } catch {
      // It is reported as lost.
    } finally {
      clearTimeout(timer);
      cut.abort();
    }
    if (!document.hidden) this.#fail(null);
    return retryMs;
  }

  #take({ id, type, news }: { id: string | null; type: string | null; news: unknown }): void {
    if (type === 'reading') {
      const { problem } = news as { readonly problem: Problem | null };
      return problem === null ? this.#confirm() : this.#fail(problem);
    }
    const isPatch = type === 'patch' && this.#last !== null;
    const state = isPatch ? applyPatch(this.#last?.state, news as JsonPatch) : news;
    this.#last = { id, state: state as State };
    this.#following.tell({ state: this.#lastStatus.shown(state) as State, refusal: null });
    return this.#confirm();
  }

  /** The server has read the last state again. */
  #confirm(): void {
    const silence = silenceOf(this.#last?.state);
    if (silence === null) this.#following.source.answered();
    else this.#following.source.failed(silence);
  }

  #fail(problem: Problem | null): void {
    this.#following.source.failed(problem?.detail ?? lostText);
    if (this.#last === null) this.#following.tell({ state: null, refusal: new Refusal(problem) });
  }

  /** Only the API's own refusal replaces a state. */
  async #refuse(response: Response): Promise<number> {
    const body: unknown = await response.json().catch(() => null);
    const refusal = new Refusal(isProblem(body) ? body : null);
    if (refusal.mayPass) {
      this.#fail(refusal.problem);
      return retryMs;
    }
    this.#last = null;
    this.#following.source.answered();
    this.#following.tell({ state: null, refusal });
    return closedEveryMs;
  }
}

function hasEnded(state: unknown): boolean {
  return isRunReport(state) && (state as { readonly run: string }).run !== 'running';
}
