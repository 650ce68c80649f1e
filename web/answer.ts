/** What is asked for once, or again and again while the tab is visible. */
import { useEffect, useRef, useState } from 'preact/hooks';

import { change, newKey, refusalOf, type Refusal } from './api.ts';

export interface Answer<Data> {
  readonly data: Data | null;
  readonly refusal: Refusal | null;
  /** Asks again at once. */
  readonly again: () => void;
}

/** After an answer that may be another one by then, such as that of a busy machine. */
const retryMs = 5_000;

/**
 * @param about what the answer is about; another one is asked for anew
 * @param everyMs absent: once it is answered
 */
export function useAnswer<Data>(
  ask: () => Promise<Data>,
  about: string,
  everyMs?: number,
): Answer<Data> {
  const [answer, setAnswer] = useState<Omit<Answer<Data>, 'again'>>({ data: null, refusal: null });
  const [round, setRound] = useState(0);
  useEffect(() => {
    let isOver = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const look = async () => {
      let waitMs = everyMs;
      if (document.hidden) waitMs ??= retryMs;
      else {
        const news = await ask().then(
          (data) => ({ data, refusal: null }),
          (error: unknown) => ({
            data: null,
            refusal: refusalOf(error),
          }),
        );
        if (isOver) return;
        setAnswer(news);
        if (news.refusal?.mayPass === true) waitMs ??= retryMs;
      }
      if (waitMs !== undefined) timer = setTimeout(() => void look(), waitMs);
    };
    void look();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [about, round]);
  return { ...answer, again: () => setRound((before) => before + 1) };
}

export interface Task<Data> {
  readonly data: Data | null;
  readonly refusal: Refusal | null;
  readonly isRunning: boolean;
  readonly run: (work: () => Promise<Data>) => void;
}

/** What a button asks for. */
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
 * that the change counts once. After an answer it is new, or the server would repeat that answer.
 */
export function useChange() {
  const key = useRef(newKey());
  return ({ path, ...given }: { path: string; body?: unknown; method?: string }) =>
    change(path, { key: key.current, ...given })
      .catch((error: unknown) => {
        const { problem } = refusalOf(error);
        if (problem !== null && problem.code !== 'idempotency.in-progress') key.current = newKey();
        throw error;
      })
      .then((operation) => {
        key.current = newKey();
        return operation;
      });
}
