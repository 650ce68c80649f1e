/** Proxies of the agent's activities, by kind of call: each with its retry policy and time-outs. */
import { proxyActivities, type ActivityOptions } from '@temporalio/workflow';

import type { ControlActivities, HostActivities } from '../../activities/contract.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../core/ids.ts';
import { phases, type StepPhase } from '../../core/phases.ts';

/**
 * A missing poller is detected after this time. The workflow then reports the wait, and schedules
 * again.
 */
const scheduleToStartTimeout = 60_000;

/** Read-only calls that return at once. They are tried once, and the workflow repeats them. */
export const askAgent: ActivityOptions = {
  startToCloseTimeout: 5_000,
  scheduleToCloseTimeout: 10_000,
  retry: { maximumAttempts: 1 },
};

const dayMs = 24 * 60 * 60_000;

const transient = { initialInterval: 1_000, backoffCoefficient: 2, maximumInterval: 30_000 };

/** Changes names and records: idempotent by token; ten tries, then an operator is asked. */
const changeOnHost: ActivityOptions = {
  startToCloseTimeout: 10 * 60_000,
  scheduleToStartTimeout,
  // At least 30 s (a busy event loop, a slow disk); a killed agent is detected after this.
  heartbeatTimeout: 30_000,
  cancellationType: 'WAIT_CANCELLATION_COMPLETED',
  retry: { ...transient, maximumAttempts: 10 },
};

/**
 * Runs an operator's command. The time-out allows an hour for the previous command to end, an hour
 * for this one, and a few minutes to kill them. After three tries, an operator is asked.
 */
const hookOnHost: ActivityOptions = {
  ...changeOnHost,
  startToCloseTimeout: 130 * 60_000,
  retry: { ...transient, maximumAttempts: 3 },
};

export function agentCalls(host: string) {
  const onControl = (options: ActivityOptions) =>
    proxyActivities<ControlActivities>({ ...options, taskQueue: hostControlTaskQueue(host) });
  const onHost = (options: ActivityOptions) =>
    proxyActivities<HostActivities>({ ...options, taskQueue: hostTaskQueue(host) });
  const byKind = {
    hook: onHost(hookOnHost),
    /**
     * Moves or reads bulk data. It continues where a killed attempt stopped, and is limited to a
     * day.
     */
    bulk: onHost({ ...changeOnHost, startToCloseTimeout: dayMs }),
    change: onHost(changeOnHost),
  };
  return {
    ask: onControl(askAgent),
    /** As `ask`, for a call that runs the machine's checks. Many may arrive at once. */
    askPatiently: onControl({
      startToCloseTimeout: scheduleToStartTimeout,
      scheduleToStartTimeout,
      retry: { maximumAttempts: 1 },
    }),
    /** Waits in the queue of a machine that is down, until its agent is back and picks it up. */
    back: onControl({
      startToCloseTimeout: 5_000,
      retry: { initialInterval: 1_000, maximumInterval: 30_000 },
    }),
    /**
     * Short calls that adjust running work. They are idempotent, and retried until the agent is
     * back.
     */
    steer: onControl({
      startToCloseTimeout: 5_000,
      scheduleToStartTimeout,
      retry: { initialInterval: 500, maximumInterval: 5_000 },
    }),
    change: byKind.change,
    /** Reads the whole log, and answers at its end. */
    measure: byKind.bulk,
    /** Tried once: the next probe follows. */
    probe: onHost({ ...hookOnHost, retry: { maximumAttempts: 1 } }),
    /** Tried once, with a time-out long enough for a step that reads a whole copy. */
    once: onHost({ ...changeOnHost, startToCloseTimeout: dayMs, retry: { maximumAttempts: 1 } }),
    step: (phase: StepPhase) =>
      byKind['readsFirst' in phases[phase] ? 'bulk' : phases[phase].kind][phase],
  };
}

export type AgentCalls = ReturnType<typeof agentCalls>;
