/** Lets a service start before Temporal and PostgreSQL do, and outlast them. */
import { setTimeout as delay } from 'node:timers/promises';

import { hasCode, messageOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';

const againMs = 2_000;

/** Repeats `start` while one of them is unavailable, if asked to wait. Logs each reason once. */
export async function untilAvailable<Started>(
  { wait, log }: { readonly wait?: boolean | undefined; readonly log: Log },
  start: () => Promise<Started>,
): Promise<Started> {
  for (let said = ''; ; await delay(againMs)) {
    try {
      return await start();
    } catch (error) {
      const isDown = hasCode(error, 'temporal.unavailable') || hasCode(error, 'store.unavailable');
      if (!isDown || wait !== true) throw error;
      if (error.message !== said) log(`waiting: ${error.message}`, { code: error.code }, 'warn');
      said = error.message;
    }
  }
}

/** Repeats `work` after any error, and logs each reason once. @returns false if it was aborted */
export async function untilDone(
  { log, signal }: { readonly log: Log; readonly signal: AbortSignal },
  work: () => Promise<void>,
): Promise<boolean> {
  for (let said = ''; await delay(againMs, true, { signal }).catch(() => false);) {
    const reason = await work().then(() => null, messageOf);
    if (reason === null) return true;
    if (reason !== said) log(`waiting: ${reason}`, {}, 'warn');
    said = reason;
  }
  return false;
}
