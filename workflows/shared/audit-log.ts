/**
 * Lines that a rollout writes to the audit log, in their order, through the control plane's store.
 * A request, or a step that puts something at risk, takes effect only when its line is durable.
 */
import { CancellationScope, condition, sleep } from '@temporalio/workflow';

import type { AuditEntry } from '../../activities/contract.ts';
import type { Reasoned, RolloutWaiting, WithTotals } from '../messages.ts';
import { failureOf, hasFailedWith } from './failures.ts';
import { storeCalls } from './store-calls.ts';
import { untilNews } from './wait-for-event.ts';

/** After this time, the store is reported as unavailable. */
const patienceMs = 10_000;

/**
 * The timeout for one line. A line is written in milliseconds, so an attempt that takes this long
 * has lost its process.
 */
const lineMs = 10_000;

/**
 * A line that the store refused is retried after this time, because somebody may have repaired the
 * store.
 */
const refusedMs = 30_000;

/**
 * The longest delay between attempts while a pinned configuration is missing. That may last for
 * days, and each attempt lengthens the history.
 */
const missingMs = 5 * 60_000;

/**
 * If a decision's line takes longer than this to write, the facts behind the decision are too old.
 */
const freshMs = 2_000;

/** While the store is unavailable, the loop decides again after this time. */
const againMs = 60_000;

const actions = new Map([
  ['approveCutover', 'approve'],
  ['continuePart', 'continue-part'],
  ['passGate', 'pass-gate'],
]);

/** The action in the audit line of the request with this name. */
export function actionOf(request: string): string {
  return actions.get(request) ?? request;
}

export interface LogState<Request> {
  /** The lines that are not durable yet, oldest first. */
  lines: readonly { readonly entry: AuditEntry; readonly request?: Request }[];
  /** Why the run is waiting for the store; null if it is not waiting. */
  problem: { readonly reason: string; readonly sinceMs: number } | null;
  /** Set while the store answers, but lacks the pinned configuration. */
  missing?: Omit<RolloutWaiting, 'kind'> | undefined;
  /** The store's answer to the run's last line. */
  ended?: WithTotals;
}

interface Logged<Request> {
  news: number;
  readonly log: LogState<Request>;
}

export class AuditLog<Request> {
  readonly #state: Logged<Request>;
  readonly #apply: (request: Request) => void;
  readonly #isOpen: () => boolean;
  readonly #durable = new Set<string>();

  /**
   * @param apply applies a request once its line is durable
   * @param isOpen whether lines may be written yet
   */
  constructor(state: Logged<Request>, apply: (request: Request) => void, isOpen = () => true) {
    this.#isOpen = isOpen;
    this.#state = state;
    this.#apply = apply;
    // The previous run found the pinned configuration missing. This run checks again.
    delete state.log.missing;
    // A cancelled rollout still writes what it decides.
    void CancellationScope.nonCancellable(() => this.#write());
  }

  get isWritten(): boolean {
    return this.#state.log.lines.length === 0;
  }

  /**
   * Adds the line of a request. The request takes effect once the line is durable.
   * @param isAtOnce the request only pauses or rolls back, and safety must not depend on the audit
   *   log
   */
  accept(entry: AuditEntry, request: Request, { isAtOnce }: { readonly isAtOnce: boolean }): void {
    if (isAtOnce) this.#apply(request);
    this.add(entry, isAtOnce ? undefined : request);
  }

  /** Adds a line, once for each id. */
  add(entry: AuditEntry, request?: Request): void {
    const { log } = this.#state;
    if (this.#durable.has(entry.id) || log.lines.some((line) => line.entry.id === entry.id)) return;
    log.lines = [...log.lines, { entry, ...(request !== undefined && { request }) }];
  }

  /**
   * Adds the line for an action that is about to be taken.
   * @returns whether the action may be taken, which requires that the line was already durable.
   *   Until then the action is decided again, on newer facts
   */
  async permits(entry: AuditEntry): Promise<boolean> {
    const state = this.#state;
    const isDurable = () => this.#durable.has(entry.id);
    if (isDurable()) return true;
    const seen = state.news;
    this.add(entry);
    const endedInTime = await condition(() => isDurable() || state.news !== seen, freshMs);
    if (!endedInTime) await untilNews(state, Date.now() + againMs);
    return false;
  }

  async #write(): Promise<never> {
    const state = this.#state;
    const { log } = state;
    for (;;) {
      await condition(() => log.lines.length > 0 && this.#isOpen());
      const [line] = log.lines;
      if (line === undefined) continue;
      const { entry } = line;
      // The report of a large fleet takes longer than a line.
      const calls = entry.ending === undefined ? storeCalls(lineMs) : storeCalls();
      const totals = await untilStored(state, () => calls.audit(entry));
      if (totals) log.ended = { totals };
      this.#durable.add(entry.id);
      log.lines = log.lines.slice(1);
      state.news += 1;
      if (line.request !== undefined) this.#apply(line.request);
    }
  }
}

/** Calls the store until it answers. Meanwhile the status reports the wait. */
export async function untilStored<Answer>(
  state: Logged<unknown>,
  call: () => Promise<Answer>,
): Promise<Answer> {
  const sinceMs = Date.now();
  const reportUnavailable = (reason: string) => {
    state.log.problem = { reason, sinceMs };
    state.news += 1;
  };
  let wasMissing = false;
  for (;;) {
    let hasAnswered = false;
    const answer = call().finally(() => (hasAnswered = true));
    answer.catch(() => {});
    if (!(await condition(() => hasAnswered, patienceMs))) reportUnavailable('it does not answer');
    try {
      const given = await answer;
      if (state.log.problem !== null) state.news += 1;
      state.log.problem = null;
      if (wasMissing) state.log.missing = undefined;
      return given;
    } catch (error) {
      const { reason, remedy } = failureOf(error);
      if (hasFailedWith(error, ['snapshot.unknown'])) {
        wasMissing = true;
        Object.assign(state.log, { problem: null, missing: { reason, remedy, sinceMs } });
        await sleep(Math.min(missingMs, Math.max(refusedMs, (Date.now() - sinceMs) / 10)));
        continue;
      }
      reportUnavailable(reason);
      await sleep(refusedMs);
    }
  }
}

/**
 * Waits for the work. Null if the run is abandoned first. Call this only once per run, because the
 * condition that it registers is never removed.
 */
export function unlessAbandoned<Result>(
  state: { readonly abandon?: Reasoned | null },
  work: Promise<Result>,
): Promise<Result | null> {
  return Promise.race([work, condition(() => state.abandon != null).then(() => null)]);
}

/** Returns the wait for the control store, as a status shows it. */
export function storeWaiting(
  reason: string,
): Pick<RolloutWaiting, 'reason' | 'remedy' | 'code'> & { readonly kind: 'host-unreachable' } {
  return {
    kind: 'host-unreachable',
    code: 'store.unavailable',
    reason: `waiting for the control plane’s store: ${reason}`,
    remedy: 'start "quorumshift control --config <file>"',
  };
}
