/** Fetches data once, or repeatedly while the tab is visible. */
import { useEffect, useRef, useState } from 'preact/hooks';

import { change, newKey, Refusal, refusalOf } from './api.ts';
import { useSource, type SourceState } from './freshness.ts';
import { repeatWhileVisible } from './visibility.ts';

export interface Answer<Data> {
  /** The last answer. It stays while a later request fails, and the page then says its age. */
  readonly data: Data | null;
  /** Why there is no answer. */
  readonly refusal: Refusal | null;
  /** When the pending request began; null between two requests. */
  readonly askedMs: number | null;
  /** Asks again at once. */
  readonly again: () => void;
}

interface Asking extends Pick<SourceState, 'name' | 'isAside'> {
  /** The subject of the answer. When the subject changes, the data is requested again. */
  readonly about?: string;
  /** The polling interval. If absent, the requests end with the first answer. */
  readonly everyMs?: number;
}

/**
 * The delay before a retry after a refusal that may be temporary, such as that of a busy machine.
 */
const retryMs = 3_000;

export function useAnswer<Data>(ask: () => Promise<Data>, asking: Asking): Answer<Data> {
  const { about = '', everyMs = null, ...named } = asking;
  const nothing = { data: null, refusal: null, askedMs: null };
  const [answer, setAnswer] = useState<Omit<Answer<Data>, 'again'>>(nothing);
  const [round, setRound] = useState(0);
  const source = useSource({ ...named, everyMs });
  const answeredAbout = useRef<string | null>(null);
  useEffect(() => {
    const end = new AbortController();
    /** @returns the time until the next request; null if there is none */
    const look = async (): Promise<number | null> => {
      setAnswer((before) => ({ ...before, askedMs: Date.now() }));
      const news = await ask().then((data) => ({ data }), refusalOf);
      if (end.signal.aborted) return null;
      if (!(news instanceof Refusal)) {
        answeredAbout.current = about;
        setAnswer({ ...nothing, ...news });
        source.answered();
        return everyMs;
      }
      if (news.mayPass && answeredAbout.current === about) {
        setAnswer((before) => ({ ...before, askedMs: null }));
        source.failed(news.message);
      } else {
        answeredAbout.current = null;
        setAnswer({ ...nothing, refusal: news });
        source.emptied(news.mayPass ? news.message : null);
      }
      return news.mayPass ? retryMs : everyMs;
    };
    void repeatWhileVisible(look, end.signal);
    return () => end.abort();
  }, [about, round]);
  return { ...answer, again: () => setRound((before) => before + 1) };
}

export interface Task<Data> {
  readonly data: Data | null;
  readonly refusal: Refusal | null;
  readonly isRunning: boolean;
  readonly run: (work: () => Promise<Data>) => void;
}

/** Runs the request of a button, and keeps the request's state. */
export function useTask<Data>(): Task<Data> {
  const idle = { data: null, refusal: null, isRunning: false };
  const [state, setState] = useState<Omit<Task<Data>, 'run'>>(idle);
  const run = (work: () => Promise<Data>) => {
    setState({ ...idle, isRunning: true });
    work().then(
      (data) => setState({ ...idle, data }),
      (error: unknown) => setState({ ...idle, refusal: refusalOf(error) }),
    );
  };
  return { ...state, run };
}

/**
 * Sends a change, and sends it again after a failure. The key stays while no answer has come, so
 * that the change counts once. After an answer the key is replaced, or the server would repeat that
 * answer. A changed request gets a new key too, because the server would refuse the old key.
 */
export function useChange() {
  const key = useRef(newKey());
  const sent = useRef('');
  return ({ path, ...given }: { path: string; body?: unknown; method?: string }) => {
    const request = JSON.stringify([path, given]);
    if (request !== sent.current) key.current = newKey();
    sent.current = request;
    return change(path, { key: key.current, ...given })
      .catch((error: unknown) => {
        const { problem } = refusalOf(error);
        if (problem !== null && problem.code !== 'idempotency.in-progress') key.current = newKey();
        throw error;
      })
      .then((operation) => {
        key.current = newKey();
        return operation;
      });
  };
}
