/** Reads, watches and awaits one run through the HTTP API, the same for each kind (OPS-15). */
import { setTimeout as delay } from 'node:timers/promises';

import type { FinalReport } from '../../schemas/http/report.ts';
import {
  awaitedResult,
  awaitsResume,
  interruptedLookMs,
  type ResultOptions,
} from '../awaited-resume.ts';
import { idIn, type CallOptions, type RunSubject } from '../run-names.ts';
import type { RunReport } from '../temporal/workflow-calls.ts';
import { idQuery, type ApiConnection, type ReadOptions } from './api-connection.ts';
import { isRunReport } from './own-responses.ts';

/** The type of this route is used for the routes of all kinds of run. */
const anyRoute = '/v1/fleets/{fleet}';

export type RunRoute =
  | '/v1/migrations/{cluster}/{member}'
  | '/v1/clusters/{cluster}'
  | typeof anyRoute;

type AnyReport = RunReport<unknown> &
  Partial<Readonly<Record<RunSubject['idName'], string | null>>>;

export class HttpRuns<Report extends AnyReport, Result> {
  readonly #api: ApiConnection;
  readonly #route: typeof anyRoute;

  constructor(api: ApiConnection, route: RunRoute) {
    this.#api = api;
    this.#route = route as typeof anyRoute;
  }

  async status(subject: RunSubject, options?: ReadOptions): Promise<Report> {
    const params = paramsOf(subject);
    const report: unknown = await this.#api.read(
      ({ GET }, signal) => GET(this.#route, { params, signal }),
      { ...options, isOwn: isRunReport },
    );
    return report as Report;
  }

  /** The API ends a stream at an interruption, so a new stream is opened to wait for the resume. */
  async *watch(
    given: RunSubject,
    { waitForResume = false, ...options }: ReadOptions & ResultOptions = {},
  ): AsyncGenerator<Report> {
    const { signal } = options;
    for (let subject = given, isInterrupted = false; ;) {
      for await (const seen of this.#stream(subject, options)) {
        subject = { ...subject, id: idIn(seen) };
        if (!(isInterrupted && awaitsResume(seen))) yield seen;
        isInterrupted = awaitsResume(seen);
      }
      if (!waitForResume || !isInterrupted) return;
      if (!(await delay(interruptedLookMs, true, { signal }).catch(() => false))) return;
    }
  }

  async *#stream(given: RunSubject, { signal, ...first }: ReadOptions): AsyncGenerator<Report> {
    const subject = { ...given };
    const names = subject.path as Readonly<Record<string, string>>;
    const route = this.#route.replaceAll(/\{(\w+)\}/g, (_whole, name: string) =>
      encodeURIComponent(names[name] ?? ''),
    );
    const path = (): string =>
      `${route}/events?${new URLSearchParams(idQuery(subject)).toString()}`;
    let isOver = false;
    const more = { ...first, isOver: () => isOver };
    try {
      for await (const seen of this.#api.events<Report>(path, signal, more)) {
        if (!isRunReport(seen)) continue;
        subject.id ??= idIn(seen);
        yield seen;
        isOver = seen.run !== 'running';
        if (isOver && seen.status !== null) return;
      }
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    }
  }

  result(given: RunSubject, options: ResultOptions = {}): Promise<Result> {
    const call = { signal: options.signal };
    return awaitedResult(given, options, {
      result: (subject) => this.#result(subject, call),
      latest: () => this.status({ ...given, id: null }, call),
    });
  }

  report(subject: RunSubject, options?: CallOptions): Promise<FinalReport> {
    const params = paramsOf(subject);
    return this.#api.read(
      ({ GET }, signal) => GET(`${this.#route}/report`, { params, signal }),
      options,
    );
  }

  async #result(given: RunSubject, options?: CallOptions): Promise<Result> {
    const subject = { ...given };
    const result: unknown = await this.#api.awaited(async ({ GET }, header, signal) => {
      const params = { ...paramsOf(subject), header };
      const answer = await GET(`${this.#route}/result`, { params, signal });
      subject.id ??= idIn(answer.data);
      return answer;
    }, options);
    return result as Result;
  }
}

function paramsOf(subject: RunSubject): { path: { fleet: string }; query: { rolloutId?: string } } {
  return { path: subject.path as { fleet: string }, query: idQuery(subject) };
}
