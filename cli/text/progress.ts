/** Progress of bulk work: one line that is redrawn on a terminal, plain lines elsewhere. */
import { progressView } from '../../core/view/progress-view.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';

/** Redrawing faster than this only flickers. */
const terminalIntervalMs = 200;

/** A log file should get few lines. */
const plainIntervalMs = 5_000;

export interface ProgressState {
  readonly label: string;
  readonly bytesDone: number;
  /** 0 when unknown. */
  readonly bytesTotal: number;
  readonly entriesDone?: number;
  readonly entriesTotal?: number;
}

export class ProgressLine {
  readonly #stream: NodeJS.WriteStream;
  readonly #startedMs = performance.now();
  #shownMs = performance.now();
  #drawn = false;

  constructor(stream: NodeJS.WriteStream = process.stderr) {
    this.#stream = stream;
  }

  update(state: ProgressState): void {
    const now = performance.now();
    const interval = this.#stream.isTTY ? terminalIntervalMs : plainIntervalMs;
    if (now - this.#shownMs < interval) return;
    this.#shownMs = now;
    const line = progressText(state, now - this.#startedMs);
    if (!this.#stream.isTTY) this.#stream.write(`${line}\n`);
    else {
      this.#stream.write(`\r\u001b[K${line}`);
      this.#drawn = true;
    }
  }

  end(): void {
    if (this.#drawn) this.#stream.write('\r\u001b[K');
    this.#drawn = false;
  }
}

export function progressText(state: ProgressState, elapsedMs: number): string {
  const { label, entriesDone = 0, entriesTotal = 0, ...bytes } = state;
  const bytesPerSecond = (bytes.bytesDone * 1000) / Math.max(1, elapsedMs);
  const progress = { ...bytes, entriesDone, entriesTotal, bytesPerSecond, paused: false };
  return `${label}: ${progressView(progress).text}`;
}

/** Runs `work`, and shows its progress. */
export async function withProgress<T>(
  label: string,
  work: (options: TransferOptions) => Promise<T>,
): Promise<T> {
  const line = new ProgressLine();
  try {
    return await work({
      onProgress: (progress) => line.update({ label, ...progress, bytesTotal: 0 }),
    });
  } finally {
    line.end();
  }
}
