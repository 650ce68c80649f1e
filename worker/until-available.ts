/** Lets a service start before Temporal and PostgreSQL do. */
import { setTimeout as delay } from 'node:timers/promises';

import { hasCode } from '../core/errors.ts';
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
