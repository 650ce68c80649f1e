/**
 * Redraws a text in place, on the terminal's alternate screen. It therefore leaves no copies in the
 * scrollback, even if the terminal is resized. The last text goes to the ordinary screen and stays.
 */
import { constants } from 'node:os';

import { cutLine, usableWidth, wrapAtWords, wrapText } from './fit-lines.ts';
import { terminalText } from '../text/terminal-text.ts';

export interface Terminal {
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
  on(event: 'resize', listener: () => void): unknown;
  off(event: 'resize', listener: () => void): unknown;
}

/** The height of a terminal that does not report its size. */
const usualRows = 24;

const alternate = { enter: '\u001b[?1049h', leave: '\u001b[?1049l' } as const;
const toTop = '\u001b[H';
const clearLine = '\u001b[K';
const clearBelow = '\u001b[J';

const endings = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Screen {
  readonly #terminal: Terminal;
  #text: string | null = null;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  draw(text: string): void {
    if (this.#text === null) {
      this.#terminal.write(alternate.enter);
      this.#terminal.on('resize', this.#redraw);
      for (const signal of endings) process.once(signal, this.#interrupted);
    }
    this.#text = terminalText(text);
    this.#redraw();
  }

  /** Prints the last text in full, whatever its height. Does nothing if nothing was drawn. */
  end(): void {
    if (this.#text === null) return;
    this.#terminal.off('resize', this.#redraw);
    for (const signal of endings) process.off(signal, this.#interrupted);
    this.#terminal.write(`${alternate.leave}${wrapAtWords(this.#text, this.#terminal.columns)}\n`);
    this.#text = null;
  }

  readonly #redraw = (): void => {
    const lines = fitted(this.#text ?? '', this.#terminal);
    const body = lines.map((line) => `${line}${clearLine}`).join('\r\n');
    this.#terminal.write(`${toTop}${body}${clearBelow}`);
  };

  readonly #interrupted = (signal: (typeof endings)[number]): void => {
    this.end();
    process.exit(128 + constants.signals[signal]);
  };
}

/**
 * Wraps the text if there is room, and otherwise truncates it. The last line counts the omitted
 * lines.
 */
function fitted(text: string, { columns, rows }: Pick<Terminal, 'columns' | 'rows'>): string[] {
  const whole = wrapText(text, columns).split('\n');
  const height = rows || usualRows;
  if (whole.length <= height) return whole;
  const width = usableWidth(columns);
  const cut = text.split('\n').map((line) => cutLine(line, width));
  if (cut.length <= height) return cut;
  const left = cut.length - height + 1;
  return [...cut.slice(0, height - 1), cutLine(`… and ${left} more lines`, width)];
}
