/**
 * Watches a run until it ends. The exit code reports the outcome (docs/reference/command-line.md).
 */
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { durationText, toJson, type OutputFormat } from '../text/output.ts';
import { Screen } from './screen.ts';
import type { Watched } from './watched.ts';
import { writeLine } from '../text/terminal-text.ts';

export interface WatchOptions {
  readonly output: OutputFormat;
  readonly verbose?: boolean;
  /** The watch ends when this phase or state is reached. */
  readonly until?: string;
  /** In milliseconds. */
  readonly timeout?: number;
  /** After a start, the watch ends when only `finalize` remains. */
  readonly sinceStart?: boolean;
}

/** The maximum of Node's timers, about 24 days. */
const longestTimerMs = 2 ** 31 - 1;

export interface Subject<Report> {
  /** `kv/n1`, `cluster kv`. */
  readonly name: string;
  /** Yields reports until the run has ended or `signal` is aborted. */
  readonly reports: (signal: AbortSignal) => AsyncIterable<Report>;
  readonly look: (report: Report) => Watched;
  readonly toText: (report: Report) => string;
}

const exitCodeOf: Readonly<Record<string, number>> = {
  finalized: exitCodes.ok,
  'rolled-back': exitCodes.rolledBack,
  partly: exitCodes.partly,
  abandoned: exitCodes.abandoned,
  superseded: exitCodes.abandoned,
};

/** @throws `watch.timed-out`, `watch.missed`, and what the reports throw */
export async function watchToEnd<Report>(
  subject: Subject<Report>,
  options: WatchOptions,
): Promise<void> {
  const { name, reports, look } = subject;
  const shown = options.output === 'text' ? textPrinter(subject) : jsonPrinter();
  let last: Report | null = null;
  const interrupted = () => {
    shown.end();
    process.stderr.write(`stopped watching; ${name} continues\n`);
    // Lets the caller of this command see that it was interrupted.
    process.kill(process.pid, 'SIGINT');
  };
  process.once('SIGINT', interrupted);
  try {
    for await (const report of inTime(reports, { name, ...options })) {
      last = report;
      const seen = look(report);
      shown.print(report, seen);
      const exitCode = endOf(seen, options);
      if (exitCode === null) continue;
      process.exitCode = exitCode;
      return;
    }
  } finally {
    process.off('SIGINT', interrupted);
    shown.end();
  }
  if (last === null) return;
  const { until = '' } = options;
  const { outcome } = look(last);
  if (outcome !== null) throw fail('watch.missed', { subject: name, until, outcome });
  // Its text says why there is no outcome.
  process.exitCode = exitCodes.unreachable;
}

/** Null while there is something to wait for, or if the run ended without reaching the goal. */
function endOf(seen: Watched, { until, sinceStart = false }: WatchOptions): number | null {
  if (until !== undefined && seen.hasReached(until)) return exitCodes.ok;
  if (seen.run === 'running') {
    if (seen.needsOperator) return exitCodes.needsOperator;
    return sinceStart && until === undefined && seen.awaitsComplete ? exitCodes.ok : null;
  }
  if (seen.run !== 'completed') return exitCodes.needsOperator;
  if (seen.outcome === null) return null;
  const exitCode = exitCodeOf[seen.outcome] ?? exitCodes.unexpected;
  return until !== undefined && exitCode === exitCodes.ok ? null : exitCode;
}

/** @throws `watch.timed-out` */
async function* inTime<Report>(
  reports: Subject<Report>['reports'],
  { name, timeout }: { readonly name: string; readonly timeout?: number },
): AsyncGenerator<Report> {
  const ending = new AbortController();
  const iterator = reports(ending.signal)[Symbol.asyncIterator]();
  let timer: NodeJS.Timeout | undefined;
  const timedOut = new Promise<never>((_resolve, reject) => {
    if (timeout === undefined) return;
    const waited = durationText(timeout);
    const late = () => reject(fail('watch.timed-out', { subject: name, waited }));
    timer = setTimeout(late, Math.min(timeout, longestTimerMs));
  });
  // The time may run out while a report is shown. The next race detects that.
  timedOut.catch(() => {});
  try {
    for (;;) {
      const next = await Promise.race([iterator.next(), timedOut]);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    clearTimeout(timer);
    ending.abort();
  }
}

interface Printer<Report> {
  print(report: Report, seen: Watched): void;
  end(): void;
}

function textPrinter<Report>({ name, toText }: Subject<Report>): Printer<Report> {
  const { stdout } = process;
  if (stdout.isTTY && process.env['TERM'] !== 'dumb') {
    const screen = new Screen(stdout);
    return { print: (report) => screen.draw(toText(report)), end: () => screen.end() };
  }
  let before: readonly string[] = [];
  return {
    print: (_report, { news }) => {
      const at = new Date().toISOString().replace(/\.\d+/, '');
      const fresh = news.filter((line) => !before.includes(line));
      for (const line of fresh) writeLine(`${at} ${name} ${line.replaceAll('\n', ' ')}`);
      before = news;
    },
    end: () => {},
  };
}

/** Prints one line for each report that differs from the previous one. */
function jsonPrinter(): Printer<unknown> {
  let before = '';
  return {
    print: (report) => {
      const line = toJson(report);
      if (line !== before) process.stdout.write(`${line}\n`);
      before = line;
    },
    end: () => {},
  };
}
