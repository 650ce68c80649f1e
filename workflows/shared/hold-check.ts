/**
 * How every workflow learns of the holds that only the control store has: its freezes (OPS-21), and
 * the pauses and stops that were queued for the run (OPS-20). While the store does not answer, the
 * run's `log.problem` says so, and the hold is `unknown`.
 */
import { condition, defineSignal, setHandler, workflowInfo } from '@temporalio/workflow';

import type { RecallRequest } from '../../control/runs/recall-run.ts';
import type { Hold } from '../../core/decisions/decision.ts';
import type { Ledger } from '../../core/decisions/ledger.ts';
import {
  comingAfter,
  freezesFreshMs,
  standingAt,
  type Freeze,
  type RunFreeze,
} from '../../core/migration/freezes.ts';
import { holdsBack, type HeldAction } from '../../core/migration/hold-table.ts';
import { freezeLifted } from '../../core/temporal/freeze-lifted.ts';
import { keptHoldSignal } from '../messages.ts';
import { untilStored, type LogState } from './audit-log.ts';
import { onSignal, type SignalHandler } from './inbox.ts';
import { storeCalls } from './store-calls.ts';

/** The store's last answer. */
export class Freezes {
  known: readonly RunFreeze[] = [];
  /**
   * When the answer was requested. Its age counts from then, because the request may have waited
   * for a worker.
   */
  askedMs = 0;
  /** How far the store's clock, which decides a freeze's times, is ahead of the workflow's. */
  skewMs = 0;
}

interface Checking {
  news: number;
  readonly freezes: Freezes;
  readonly log: LogState<unknown>;
}

type Known = { readonly freezes: Readonly<Freezes> };

/** The freezes that are in effect. The freeze that ends last comes first. */
export function standingFreezes({ freezes }: Known, nowMs: number): RunFreeze[] {
  return standingAt(freezes.known, nowMs + freezes.skewMs);
}

/** When the freeze ends by the workflow's clock; Infinity if it lasts until it is lifted. */
export function freezeEndMs({ freezes }: Known, { untilMs }: Freeze): number {
  return (untilMs ?? Infinity) - freezes.skewMs;
}

/** When the next freeze begins; Infinity if none is known. */
export function nextFreezeMs({ freezes: { known, skewMs } }: Known, nowMs: number): number {
  return (comingAfter(known, nowMs + skewMs)[0]?.fromMs ?? Infinity) - skewMs;
}

export function areHoldsFresh({ freezes }: Known, nowMs: number): boolean {
  return nowMs < freezes.askedMs + freezesFreshMs;
}

const firstPollMs = 5_000;
/** At this interval, 2,000 waiting clusters send the store about seven requests a second. */
const longestPollMs = 5 * 60_000;

/** The pause between two questions, which is a fifth of the wait so far. */
export function pollAfterMs(waitedMs: number, longestMs = longestPollMs): number {
  return Math.min(longestMs, Math.max(firstPollMs, Math.round(waitedMs / 5)));
}

export interface HoldQuestion {
  readonly request: () => Pick<RecallRequest, 'id' | 'fleet' | 'freezesOf'>;
  /** Whether the run waits for a freeze, in which case the store is polled. */
  readonly isFrozen: () => boolean;
  readonly longestPollMs?: number;
  /** Takes the store's decisions. Absent if the run gets those only at its start and by signals. */
  readonly take?: (decisions: Ledger) => void;
}

export class HoldCheck {
  readonly #state: Checking;
  readonly #question: HoldQuestion;
  #isAsking = false;

  constructor(state: Checking, question: HoldQuestion) {
    this.#state = state;
    this.#question = question;
    void this.#pollForLift();
  }

  /**
   * Whether the action has to wait for the store's answer, which raises `news`. The store is asked
   * outside the loop, so that a node that is down does not wait for the store.
   * @param action null if no hold applies to the action
   */
  delays(action: HeldAction | null): boolean {
    if (action === null || areHoldsFresh(this.#state, Date.now())) return false;
    void this.ask();
    return this.#state.log.problem === null || holdsBack('unknown', action);
  }

  async ask(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const state = this.#state;
    const { request, take } = this.#question;
    const askedMs = Date.now();
    const asked = { subject: workflowInfo().workflowId, onlyHolds: true, ...request() };
    const answer = await untilStored(state, () => storeCalls().recallRun(asked));
    const { decisions, freezes = [], nowMs = askedMs } = answer;
    // The store has read its clock at some time between the question and the answer.
    const skewMs = nowMs - Math.min(Date.now(), Math.max(askedMs, nowMs));
    Object.assign(state.freezes, { known: freezes, skewMs, askedMs });
    take?.(decisions);
    this.#isAsking = false;
    state.news += 1;
  }

  async #pollForLift(): Promise<never> {
    const { isFrozen, longestPollMs: longestMs } = this.#question;
    let isWoken = false;
    setHandler(defineSignal(freezeLifted), () => void (isWoken = true));
    for (;;) {
      await condition(isFrozen);
      for (const sinceMs = Date.now(); ; await this.ask()) {
        await condition(() => isWoken || !isFrozen(), pollAfterMs(Date.now() - sinceMs, longestMs));
        isWoken = false;
        if (!isFrozen()) break;
      }
    }
  }
}

/**
 * Handles a queued hold. Both the client that stored the hold and the store worker send this
 * signal.
 * @param runId returns this run's id. A signal for another run of the same name is ignored
 */
export function onKeptHold(runId: () => string, take: (hold: Hold) => void): SignalHandler {
  return onSignal(keptHoldSignal, ({ id, hold }) => {
    if (id === runId()) take(hold);
  });
}
