/** `--wait` of `resume`, `rollback` and `finalize`: follows the run until the request is done. */
import { setTimeout as delay } from 'node:timers/promises';

import type { WatchOptions } from './watch.ts';
import type { Watched } from './watched.ts';

export interface WaitOptions extends WatchOptions {
  readonly wait?: boolean;
}

/** What each request waits for, unless `--until` says otherwise. */
export const goals = {
  resume: { sinceStart: true },
  rollback: { until: 'rolled-back' },
  finalize: {},
} as const satisfies Record<string, Partial<WatchOptions>>;

export type Goal = (typeof goals)[keyof typeof goals];

/** A rollout carries a request out only once its line in the audit log is durable. */
const takenUpWithinMs = 10_000;
const lookEveryMs = 250;

/** Until then a status shows the failure that the request has answered, which would end a watch. */
export async function untilTakenUp(look: () => Promise<Watched>): Promise<void> {
  const untilMs = Date.now() + takenUpWithinMs;
  while ((await look()).needsOperator && Date.now() < untilMs) await delay(lookEveryMs);
}

/** A member or a cluster that continues through its parent has no workflow for a moment. */
export async function untilRunning(look: () => Promise<Pick<Watched, 'run'>>): Promise<void> {
  const untilMs = Date.now() + takenUpWithinMs;
  while ((await look()).run !== 'running' && Date.now() < untilMs) await delay(lookEveryMs);
}
