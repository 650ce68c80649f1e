/**
 * How old the data on the screen is. Each stream and each repeated request is a source, and the
 * header and one banner judge them all, so that no screen can make an old answer look live.
 */
import { signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';

export interface SourceState {
  /** What it shows, such as `the schedules`. */
  readonly name: string;
  /** Between two answers; null if it is asked once. */
  readonly everyMs: number | null;
  readonly isStream?: true;
  /** Is shown on every screen, so it does not tell the age of this one while it is well. */
  readonly isAside?: true;
  /** When the server last vouched for what is shown; null while nothing is. */
  readonly answeredMs: number | null;
  /** Why the last attempt has brought nothing; null if it has. */
  readonly trouble: string | null;
}

/** An answer that is this late counts as missing. A status may take 8 s. */
const lateMs = 10_000;

export const sources = signal<ReadonlyMap<Source, SourceState>>(new Map());

export class Source {
  answered(): void {
    this.#change({ answeredMs: Date.now(), trouble: null });
  }

  /** The last answer stays on the screen. */
  failed(trouble: string): void {
    this.#change({ trouble });
  }

  /** Nothing of it is on the screen, and its own part of the page says why. */
  emptied(trouble: string | null): void {
    this.#change({ answeredMs: null, trouble });
  }

  #change(news: Partial<SourceState>): void {
    const [all, before] = [sources.peek(), sources.peek().get(this)];
    if (before !== undefined) sources.value = new Map(all).set(this, { ...before, ...news });
  }
}

export function useSource(given: Omit<SourceState, 'answeredMs' | 'trouble'>): Source {
  const source = useMemo(() => new Source(), []);
  useEffect(() => {
    const state = { ...given, answeredMs: null, trouble: null };
    sources.value = new Map(sources.peek()).set(source, state);
    return () => {
      sources.value = new Map([...sources.peek()].filter(([one]) => one !== source));
    };
  }, []);
  return source;
}

/** Why the source's data on the screen may no longer be true; null if it is current, or absent. */
export function doubtOf(source: SourceState, nowMs: number): string | null {
  const { answeredMs, everyMs, trouble } = source;
  if (answeredMs === null) return null;
  const isLate = everyMs !== null && nowMs - answeredMs > everyMs + lateMs;
  return trouble ?? (isLate ? 'The server has not sent a newer answer' : null);
}
