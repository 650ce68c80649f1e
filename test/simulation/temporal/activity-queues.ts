/** Carries activities to workers, with Temporal's time-outs, retries and cancellation. */
import {
  ActivityFailure,
  ApplicationFailure,
  CancelledFailure,
  TemporalFailure,
  TimeoutFailure,
  type TimeoutType,
} from '@temporalio/common';

import { startActivity } from '../boundaries/temporal-activity.ts';
import type { World } from '../world.ts';
import { overTheWire, type ActivityCall } from './workflow-run.ts';

/** One attempt, as a worker gets it. */
export interface ActivityTask {
  readonly name: string;
  readonly request: unknown;
  /** When the workflow asked for the first attempt. */
  readonly scheduledMs: number;
  /** Runs the real activity. */
  run(activity: (request: never) => Promise<unknown>): Promise<unknown>;
  /** The server hears nothing more of this attempt, and times it out. */
  loseContact(): void;
}

/** Null while the worker is down. */
export type Poller = (task: ActivityTask) => Promise<unknown> | null;

interface SentCall extends ActivityCall {
  readonly activityId: string;
  readonly scheduledMs: number;
}

type Ending = { readonly result: unknown } | { readonly failure: TemporalFailure };

/** How often a task that waits looks for a worker. */
const pollMs = 2_000;

export class ActivityQueues {
  /** By task queue. */
  readonly pollers = new Map<string, Poller>();
  readonly #world: World;
  #calls = 0;

  constructor(world: World) {
    this.#world = world;
  }

  async execute(call: ActivityCall): Promise<unknown> {
    const { name, options, signal, run } = call;
    const sent = {
      ...call,
      request: overTheWire(call.request),
      scheduledMs: this.#world.nowMs,
      activityId: String((this.#calls += 1)),
    };
    const { maximumAttempts = Infinity, backoffCoefficient = 2, ...retry } = options.retry ?? {};
    let delayMs = Number(retry.initialInterval ?? 1_000);
    for (let attempt = 1; ; attempt += 1) {
      const ending = await this.#attempt(sent, attempt);
      if ('result' in ending) return overTheWire(ending.result);
      const isLast = attempt >= maximumAttempts || run.closing !== null;
      if (isLast || signal?.aborted === true || isFinal(ending.failure)) {
        throw new ActivityFailure('Activity task failed', name, '', undefined, '', ending.failure);
      }
      await this.#world.sleep(delayMs);
      delayMs = Math.min(delayMs * backoffCoefficient, Number(retry.maximumInterval ?? 100_000));
    }
  }

  async #attempt(call: SentCall, attempt: number): Promise<Ending> {
    const world = this.#world;
    const { options, signal, run } = call;
    const patience = options.scheduleToStartTimeout ?? options.scheduleToCloseTimeout ?? Infinity;
    const giveUpMs = world.nowMs + Number(patience);
    await world.sleep(world.between(1, 50));
    for (;;) {
      if (signal?.aborted === true || run.closing !== null) {
        return { failure: new CancelledFailure('cancelled') };
      }
      const ending = this.#hand(call, attempt);
      if (ending !== null) return ending;
      if (world.nowMs >= giveUpMs) return timedOut('SCHEDULE_TO_START');
      await world.sleep(pollMs);
    }
  }

  /** Null if no worker takes it. */
  #hand(call: SentCall, attempt: number): Promise<Ending> | null {
    const { name, request, options, signal, run, scheduledMs } = call;
    const world = this.#world;
    const limitMs = Number(options.startToCloseTimeout ?? options.scheduleToCloseTimeout);
    const aborted = new AbortController();
    let end = (_ending: Ending): void => {};
    const ended = new Promise<Ending>((resolve) => (end = resolve));
    let isHeard = true;
    const context = {
      info: {
        activityId: call.activityId,
        attempt,
        taskToken: Buffer.from('a task'),
        startToCloseTimeoutMs: limitMs,
      },
      cancellationSignal: aborted.signal,
      // A worker learns of a cancellation, or of the end of the run, in the answer to a heartbeat.
      heartbeat: () => {
        if (isHeard && (signal?.aborted === true || run.closing !== null)) aborted.abort();
      },
    };
    const working = this.pollers.get(options.taskQueue ?? '')?.({
      name,
      request,
      scheduledMs,
      run: (activity) => startActivity(context, () => activity(request as never)),
      loseContact: () => {
        isHeard = false;
        if (options.heartbeatTimeout === undefined) return;
        world.after(Number(options.heartbeatTimeout), () => end(timedOut('HEARTBEAT')));
      },
    });
    if (working == null) return null;
    const limit = world.after(limitMs, () => end(timedOut('START_TO_CLOSE')));
    working.then(
      (result) => isHeard && end({ result }),
      (error: unknown) => isHeard && end({ failure: asFailure(error) }),
    );
    return ended.finally(() => limit.cancel());
  }
}

function timedOut(type: TimeoutType): Ending {
  return { failure: new TimeoutFailure('Activity task timed out', undefined, type) };
}

function isFinal(failure: TemporalFailure): boolean {
  if (failure instanceof TimeoutFailure) return failure.timeoutType === 'SCHEDULE_TO_START';
  if (failure instanceof ApplicationFailure) return failure.nonRetryable === true;
  return true;
}

function asFailure(error: unknown): TemporalFailure {
  return error instanceof TemporalFailure ? error : ApplicationFailure.fromError(error);
}
