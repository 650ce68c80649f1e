/** Calls the gates' activities. The calls never throw, and never wait long for the store worker. */
import { proxyActivities } from '@temporalio/workflow';

import type { Finding, GateActivities, GateCheck } from '../../activities/contract.ts';
import {
  longestGateSeconds,
  namedGates,
  unknownAnswer,
  type GateAnswer,
  type GateRequest,
} from '../../core/gates/gates.ts';
import { storeTaskQueue } from '../../core/ids.ts';

const silent = 'the control plane’s store worker is down or busy';

function gateCalls(): GateActivities {
  return proxyActivities<GateActivities>({
    taskQueue: storeTaskQueue,
    scheduleToStartTimeout: 60_000,
    startToCloseTimeout: (longestGateSeconds + 30) * 1000,
    heartbeatTimeout: 30_000,
    retry: { initialInterval: 1_000, maximumInterval: 10_000, maximumAttempts: 8 },
  });
}

export function askGate(request: GateRequest): Promise<GateAnswer> {
  return gateCalls()
    .askGate(request)
    .catch(() => unknownAnswer(silent));
}

/**
 * Finds the gates that are not defined, and runs the query gates. Webhook and command gates are not
 * run.
 */
export async function checkGates(request: GateCheck): Promise<Finding[]> {
  if (namedGates(request.names).length === 0) return [];
  const remedy = 'make sure that "quorumshift control --config <file>" runs';
  const limit = 'a store worker that answers';
  return gateCalls()
    .checkGates(request)
    .catch(() => [
      { check: 'gates', ok: false, status: 'failed', measured: silent, limit, remedy },
    ]);
}
