/**
 * Temporal's client adds a listener to its signal for each call, and never removes it. A signal
 * that lives as long as the process would therefore keep every finished call. It also misses an
 * abort that came before the call, so a long poll would begin its next request.
 */
import { setMaxListeners } from 'node:events';

/** Runs `work` with a signal that follows `lasting` until the work ends. */
export async function withOwnSignal<Result>(
  lasting: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  lasting.throwIfAborted();
  const own = new AbortController();
  setMaxListeners(Infinity, own.signal);
  const listen = own.signal.addEventListener.bind(own.signal);
  own.signal.addEventListener = (...[type, listener, options]: Parameters<typeof listen>): void => {
    if (own.signal.aborted && typeof listener === 'function') listener(new Event(type));
    else listen(type, listener, options);
  };
  const abort = () => own.abort(lasting.reason);
  lasting.addEventListener('abort', abort);
  try {
    return await work(own.signal);
  } finally {
    lasting.removeEventListener('abort', abort);
  }
}
