/** Work that only one process of the store may do at a time. It holds the lease of an operation. */
import { setTimeout as delay } from 'node:timers/promises';

import type { ControlStore } from './control-store.ts';
import { leaseMs } from './operation-table.ts';

const lookMs = 200;

/**
 * The calls of one process must not overlap, because they would share the lease.
 * @param work gets a function that tells whether it still has the lease
 * @returns null if another process has kept the lease for `waitMs`
 */
export async function exclusively<Result extends object>(
  { operations }: ControlStore,
  { key, waitMs }: { readonly key: string; readonly waitMs: number },
  work: (isHeld: () => Promise<boolean>) => Promise<Result>,
): Promise<Result | null> {
  const name = { principal: 'exclusive', key };
  const untilMs = performance.now() + waitMs;
  while ((await operations.begin({ ...name, payload: '' })).kind !== 'fresh') {
    if (performance.now() >= untilMs) return null;
    await delay(lookMs);
  }
  const isHeld = async (): Promise<boolean> => (await operations.renew([name])) === 1;
  // The work reports a store that is down, and a lease that is not released runs out.
  const renewal = setInterval(() => void isHeld().catch(() => {}), leaseMs / 4);
  try {
    return await work(isHeld);
  } finally {
    clearInterval(renewal);
    await operations.forget(name).catch(() => {});
  }
}
