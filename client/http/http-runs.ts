/** Reads, watches and awaits one run through the HTTP API, the same for each kind (OPS-15). */
import { fail, hasCode } from '../../core/errors.ts';
import { idIn, type CallOptions, type RunSubject } from '../run-names.ts';
import type { RunReport } from '../temporal/workflow-calls.ts';
import { idQuery, patiently, type ApiConnection, type ReadOptions } from './api-connection.ts';
import { finalStatus } from './final-status.ts';
import { isRunReport } from './own-responses.ts';

/** One route's type stands in for all. */
const anyRoute = '/v1/fleets/{fleet}';

type Route = '/v1/migrations/{cluster}/{member}' | '/v1/clusters/{cluster}' | typeof anyRoute;

type AnyStatus = { readonly outcome: string | null };
type Ended<Status extends AnyStatus> = Status & { outcome: NonNullable<Status['outcome']> };

type AnyReport<Status> = RunReport<Status> &
  Partial<Readonly<Record<RunSubject['idName'], string | null>>>;

export class HttpRuns<Status extends AnyStatus, Report extends AnyReport<Status>, Result> {
  readonly #api: ApiConnection;
  readonly #route: typeof anyRoute;
  readonly #resultOf: (status: Ended<Status>) => Result;

  /** @param resultOf replaces the route `result`, which the API has had since 0.11.0 */
  constructor(api: ApiConnection, route: Route, resultOf: (status: Ended<Status>) => Result) {
    this.#api = api;
    this.#route = route as typeof anyRoute;
    this.#resultOf = resultOf;
  }

  async status(subject: RunSubject, options?: ReadOptions): Promise<Report> {
    const { id, text } = subject;
    try {
      const params = paramsOf(subject);
      const report: unknown = await this.#api.read(
        ({ GET }, signal) => GET(this.#route, { params, signal }),
        { ...options, isOwn: isRunReport },
      );
      return report as Report;
    } catch (cause) {
      // Before 0.11.0, the API takes no id.
      if (id === null || !hasCode(cause, 'request.invalid')) throw cause;
      const latest = await this.status({ ...subject, id: null }, options);
      if (idIn(latest) === id) return latest;
      throw fail('run.not-found', { id, subject: text }, { cause });
    }
  }

  async *watch(given: RunSubject, { signal, ...first }: ReadOptions = {}): AsyncGenerator<Report> {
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
        // Before 0.11.0, a stream ignores the id.
        const isOther = idIn(seen) !== subject.id;
        const report = isOther ? await this.status(subject, { signal, ...patiently }) : seen;
        yield report;
        isOver = report.run !== 'running';
        if (isOver && report.status !== null) return;
      }
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    }
  }

  async result(given: RunSubject, options?: CallOptions): Promise<Result> {
    const subject = { ...given };
    try {
      const result: unknown = await this.#api.awaited(async ({ GET }, header, signal) => {
        const params = { ...paramsOf(subject), header };
        const answer = await GET(`${this.#route}/result`, { params, signal });
        subject.id ??= idIn(answer.data);
        return answer;
      }, options);
      return result as Result;
    } catch (error) {
      if (!hasCode(error, 'request.not-found')) throw error;
    }
    const patient = { ...options, ...patiently };
    subject.id ??= idIn(await this.status(subject, patient));
    const status = await finalStatus<Status>(subject.text, {
      status: () => this.status(subject, patient),
      watch: () => this.watch(subject, patient),
    });
    return this.#resultOf(status);
  }
}

function paramsOf(subject: RunSubject): { path: { fleet: string }; query: { rolloutId?: string } } {
  return { path: subject.path as { fleet: string }, query: idQuery(subject) };
}
