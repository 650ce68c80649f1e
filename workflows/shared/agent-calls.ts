/** Proxies of the agent's activities, by kind of call: each with its retry policy and time-outs. */
import { proxyActivities, type ActivityOptions } from '@temporalio/workflow';

import type { ControlActivities, HostActivities } from '../../activities/contract.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../core/ids.ts';
import { phases, type StepPhase } from '../../core/phases.ts';

/** A missing poller is noticed after this; the workflow then waits, named, and schedules again. */
const scheduleToStartTimeout = 60_000;

/** Looks only, answers at once: tried once, the workflow asks again. */
export const askAgent: ActivityOptions = {
  startToCloseTimeout: 5_000,
  scheduleToCloseTimeout: 10_000,
  retry: { maximumAttempts: 1 },
};

const transient = { initialInterval: 1_000, backoffCoefficient: 2, maximumInterval: 30_000 };

/** Changes names and records: idempotent by token; ten tries, then a human is asked. */
const changeOnHost: ActivityOptions = {
  startToCloseTimeout: 10 * 60_000,
  scheduleToStartTimeout,
  // At least 30 s (a busy event loop, a slow disk); a killed agent is noticed after this.
  heartbeatTimeout: 30_000,
  cancellationType: 'WAIT_CANCELLATION_COMPLETED',
  retry: { ...transient, maximumAttempts: 10 },
};

/**
 * Runs an operator's command, of at most an hour, once the one before has ended, of which the same
 * is true; and some minutes to end them. Three tries, then a human is asked.
 */
const hookOnHost: ActivityOptions = {
  ...changeOnHost,
  startToCloseTimeout: 130 * 60_000,
  retry: { ...transient, maximumAttempts: 3 },
};

/** Steps that may read a whole copy before they delete the other one (CUT-11). */
const readsFirst: readonly StepPhase[] = ['discard', 'finalize'];

export function agentCalls(host: string) {
  const onControl = (options: ActivityOptions) =>
    proxyActivities<ControlActivities>({ ...options, taskQueue: hostControlTaskQueue(host) });
  const onHost = (options: ActivityOptions) =>
    proxyActivities<HostActivities>({ ...options, taskQueue: hostTaskQueue(host) });
  const byKind = {
    hook: onHost(hookOnHost),
    /** Moves or reads bulk data: continues where a killed attempt was; bounded by a day. */
    bulk: onHost({ ...changeOnHost, startToCloseTimeout: 24 * 60 * 60_000 }),
    change: onHost(changeOnHost),
  };
  return {
    ask: onControl(askAgent),
    /** Lies in the queue of a machine that is away until its agent is back, and takes it. */
    back: onControl({
      startToCloseTimeout: 5_000,
      retry: { initialInterval: 1_000, maximumInterval: 30_000 },
    }),
    /** Short steering of running work: idempotent by value, retried while the agent comes back. */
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
    step: (phase: StepPhase) =>
      byKind[readsFirst.includes(phase) ? 'bulk' : phases[phase].kind][phase],
  };
}

export type AgentCalls = ReturnType<typeof agentCalls>;
