/** Shows a live table on a terminal, and in a pipe one line for each event. */
import { oneLine } from '../../text/output.ts';
import { Screen, type Terminal } from '../../watch/screen.ts';
import { terminalText } from '../../text/terminal-text.ts';

/** Below the table. */
const recentLines = 16;

/** In ticks of a second, because a laptop may sleep. */
const longestSilence = 4;

export interface ProgressEvent {
  readonly text: string;
  /** The table says the same. */
  readonly isInTable?: boolean;
  /** A later event may clear it by this name. */
  readonly topic?: string;
  /** It is written only after an event of that topic, whose lines it takes off the terminal. */
  readonly clears?: string;
}

export class Display {
  readonly #stream: Terminal;
  readonly #screen: Screen | null;
  /** What was written while the table is shown; null while it is not. */
  #below: string[] | null = null;
  #table = '';
  #isFollowing = false;
  #silentSeconds = 0;
  #told: readonly string[] = [];
  /** By topic, the texts that no event has cleared yet. */
  readonly #open = new Map<string, Set<string>>();

  constructor(stream: Terminal & { readonly isTTY?: boolean }, term = process.env['TERM']) {
    this.#stream = stream;
    this.#screen = stream.isTTY === true && term !== 'dumb' ? new Screen(stream) : null;
  }

  /** Outside the rollout, says what the command waits for whenever it has been silent. */
  breakSilence(waiting: () => string | null): void {
    setInterval(() => {
      if (this.#isFollowing || (this.#silentSeconds += 1) < longestSilence) return;
      const line = waiting();
      if (line !== null) this.say(line);
    }, 1_000).unref();
  }

  write(text: string): void {
    this.#silentSeconds = 0;
    if (this.#below === null) this.#stream.write(`${terminalText(text)}\n`);
    else this.#below.push(...text.split('\n'));
    // The next table may be waiting for the machine that this line is about.
    queueMicrotask(() => this.#drawRecent());
  }

  /** Writes one line, with the time. */
  readonly say = (line: string): void => {
    this.write(`${new Date().toTimeString().slice(0, 8)} ${oneLine(line)}`);
  };

  /** @param given all that hold now. Only those that are new are written */
  tell(given: readonly ProgressEvent[]): void {
    const events = given.filter(({ clears }) => clears === undefined || this.#clear(clears));
    for (const { topic, text } of events)
      if (topic !== undefined) this.#open.set(topic, new Set(this.#open.get(topic)).add(text));
    const wanted = events.filter(({ isInTable }) => isInTable !== true || this.#below === null);
    for (const text of new Set(wanted.map((event) => event.text)))
      if (!this.#told.includes(text)) this.say(text);
    this.#told = events.map(({ text }) => text);
  }

  show(table: string, events: readonly ProgressEvent[]): void {
    this.#isFollowing = true;
    if (this.#screen !== null) this.#below ??= [];
    this.#table = table;
    this.tell(events);
    this.#drawRecent();
  }

  /** Leaves the table and all lines in the scrollback. */
  end(): void {
    this.#draw(Infinity);
    this.#screen?.end();
    this.#below = null;
    this.#isFollowing = false;
  }

  /** @returns whether the topic was open */
  #clear(topic: string): boolean {
    for (const text of this.#open.get(topic) ?? [])
      this.#below &&= this.#below.filter((line) => !line.endsWith(` ${oneLine(text)}`));
    return this.#open.delete(topic);
  }

  #drawRecent(): void {
    const room = (this.#stream.rows || 24) - this.#table.split('\n').length - 3;
    this.#draw(Math.max(1, Math.min(recentLines, room)));
  }

  #draw(lines: number): void {
    if (this.#below !== null)
      this.#screen?.draw([this.#table, '', ...this.#below.slice(-lines)].join('\n'));
  }
}
