/** How a workflow asks the control store for its freezes, and waits for a lift (OPS-21). */
import { condition, workflowInfo } from '@temporalio/workflow';

import type { RecallRequest } from '../../activities/contract.ts';
import type { RunFreeze } from '../../core/migration/freezes.ts';
import { storeCalls } from './store-calls.ts';

const firstPollMs = 5_000;

/** 2,000 clusters that have waited for long then ask seven times a second. */
const longestPollMs = 5 * 60_000;

/** The pause between two questions, which is a fifth of the wait so far. */
export function pollAfterMs(waitedMs: number, longestMs = longestPollMs): number {
  return Math.min(longestMs, Math.max(firstPollMs, Math.round(waitedMs / 5)));
}

/** Asks again for as long as the run waits for a freeze. Runs until the workflow ends. */
export async function pollForLift(
  isWaiting: () => boolean,
  ask: () => Promise<void>,
  longestMs?: number,
): Promise<never> {
  for (;;) {
    await condition(isWaiting);
    const sinceMs = Date.now();
    while (!(await condition(() => !isWaiting(), pollAfterMs(Date.now() - sinceMs, longestMs))))
      await ask();
  }
}

/** It is the question for kept holds, which a store worker of an earlier release answers too. */
export async function readFreezes(
  id: string,
  freezesOf: RecallRequest['freezesOf'],
): Promise<readonly RunFreeze[]> {
  const request = { subject: workflowInfo().workflowId, id, onlyHolds: true, freezesOf };
  return (await storeCalls().recallRun(request)).freezes ?? [];
}
