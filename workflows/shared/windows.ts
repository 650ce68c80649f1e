/**
 * The state of a policy's maintenance windows. The store computes it, because time zones need data.
 */
import { proxyActivities, type ActivityOptions } from '@temporalio/workflow';

import type { StoreActivities } from '../../activities/contract.ts';
import { storeTaskQueue } from '../../core/ids.ts';
import type { MaintenanceWindow } from '../../schemas/rollout-policy.ts';
import type { RolloutWaiting } from '../messages.ts';

/** The response is valid from the time of the request, so a late response is requested again. */
const askStore: ActivityOptions = {
  startToCloseTimeout: 10_000,
  scheduleToCloseTimeout: 30_000,
  retry: { initialInterval: 500, maximumAttempts: 5 },
};

/** The state is requested again after this time at the latest, because time zone rules change. */
const longestMs = 7 * 24 * 60 * 60_000;

export interface WindowState {
  readonly isOpen: boolean;
  /** When that changes; null if never. */
  readonly changesAtMs: number | null;
  /** When the state must be requested again. */
  readonly untilMs: number;
}

export async function readWindow(windows: readonly MaintenanceWindow[]): Promise<WindowState> {
  const atMs = Date.now();
  const store = proxyActivities<StoreActivities>({ ...askStore, taskQueue: storeTaskQueue });
  const answer = await store.windowAt({ windows, atMs });
  const changesInMs = answer.open ? answer.closesInMs : answer.opensInMs;
  return {
    isOpen: answer.open,
    changesAtMs: changesInMs === null ? null : atMs + changesInMs,
    untilMs: atMs + Math.min(changesInMs ?? longestMs, longestMs),
  };
}

/** The reason to wait while the window is closed. */
export function windowWaiting({ changesAtMs }: WindowState): Omit<RolloutWaiting, 'sinceMs'> {
  const opens =
    changesAtMs === null
      ? 'no further window will open'
      : `the next one opens at ${new Date(changesAtMs).toISOString()}`;
  return {
    kind: 'window',
    reason: `no maintenance window is open: ${opens}`,
    remedy: 'wait, or abandon the rollout and change its windows',
  };
}
