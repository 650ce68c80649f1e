/**
 * A watched subject. It is read once a second for all its watchers, and sent as complete states or
 * as patches.
 */
import { createHash } from 'node:crypto';

import { lastAsks } from '../../client/watch-runs.ts';
import { patchBetween } from '../../core/text/json-patch.ts';
import { escapeControls } from '../../core/text/one-line.ts';

/** How often a subject is read. */
const pollMs = 1_000;

/** After an outage, a read has taken as long as the outage, and the next one must follow soon. */
const longestPauseMs = 3_000;

/** An older state is not given to a new watcher, because the read after it hangs. */
const recentMs = 2 * longestPauseMs;

export interface Seen {
  /** JSON-safe; the same state is sent once. */
  readonly state: unknown;
  /** Nothing will change any more. */
  readonly ended: boolean;
  /** It has ended, but no worker has reported the outcome, so it is read again a few times. */
  readonly isSilent?: boolean;
}

/** Receives the states for one stream. A newer state replaces an unsent one. */
export interface Listener {
  see(event: Event): void;
  fail(error: unknown): void;
}

export interface Event {
  readonly id: string;
  readonly data: string;
  readonly ended: boolean;
  /** The patch from the previously read state; null if there was none. */
  readonly patch: Patch | null;
}

/** Computed once, when a stream first needs it. */
class Patch {
  /** The id of the state that the patch applies to. */
  readonly before: string;
  readonly #before: string;
  readonly #after: string;
  #text: string | null = null;

  constructor(before: Event, after: string) {
    this.before = before.id;
    this.#before = before.data;
    this.#after = after;
  }

  get text(): string {
    this.#text ??= oneLine(patchBetween(JSON.parse(this.#before), JSON.parse(this.#after)));
    return this.#text;
  }
}

/** One subject that somebody watches. */
export class Subject {
  readonly listeners = new Set<Listener>();
  /** Null after a read that failed. */
  #newest: Event | null;
  #readMs = performance.now();
  readonly #read: () => Promise<Seen>;
  #timer: NodeJS.Timeout | null = null;
  #silentReads = 0;

  /** @param first the state that the first listener already has */
  constructor(read: () => Promise<Seen>, first: Event) {
    this.#read = read;
    this.#newest = first;
  }

  /** The newest state, if that is still a fair answer to a new watcher. */
  get recent(): Event | null {
    return performance.now() - this.#readMs < recentMs ? this.#newest : null;
  }

  begin(): void {
    this.#timer = setTimeout(() => void this.#look(), pollMs);
  }

  end(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  async #look(): Promise<void> {
    const beganMs = performance.now();
    try {
      const seen = await this.#read();
      if (seen.isSilent === true) this.#silentReads += 1;
      const ended = seen.ended && (seen.isSilent !== true || this.#silentReads >= lastAsks);
      const event = eventOf({ ...seen, ended }, this.#newest);
      [this.#newest, this.#readMs] = [event, performance.now()];
      for (const listener of this.listeners) listener.see(event);
    } catch (error) {
      // An error is not a state, so it is not sent. Streams stay open and get the next state.
      this.#newest = null;
      for (const listener of this.listeners) listener.fail(error);
    }
    if (this.listeners.size === 0) return;
    // If the server responds slowly, leave it idle for a part of the time.
    const pauseMs = Math.min(longestPauseMs, Math.max(pollMs, performance.now() - beganMs));
    this.#timer = setTimeout(() => void this.#look(), pauseMs);
  }
}

export function eventOf({ state, ended }: Seen, before: Event | null = null): Event {
  const data = oneLine(state);
  const id = createHash('sha256').update(data).digest('base64url').slice(0, 22);
  return { id, data, ended, patch: before === null ? null : new Patch(before, data) };
}

/** Also escapes Unicode's line separators, because some clients drop an event with one. */
export function oneLine(value: unknown): string {
  return escapeControls(JSON.stringify(value));
}
