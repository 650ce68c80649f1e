/**
 * Delivers queued holds to their workflows (OPS-20), and tells rollouts which of their parts were
 * terminated.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { messageOf } from '../../core/errors.ts';
import { connected, type BackgroundWork } from '../background-work.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import { deliverHolds } from './deliver-holds.ts';
import { GonePartReports } from './report-gone-parts.ts';

/** The interval between two searches. */
const holdsMs = 10_000;

/** Runs until `signal` is aborted. It never rejects. */
export async function keepDeliveringHolds(given: BackgroundWork): Promise<void> {
  const { log, signal } = given;
  const gone = new GonePartReports();
  let hasFailed = false;
  while (await delay(holdsMs, true, { signal, ref: false }).catch(() => false)) {
    try {
      await connected(given, async (client, store) => {
        const sources = new TemporalSources({ client });
        do {
          await deliverHolds(store, (to, sent) => sources.signalHold(to, sent));
          await gone.send(client);
        } while (await delay(holdsMs, true, { signal, ref: false }).catch(() => false));
      });
    } catch (error) {
      if (!signal.aborted && !hasFailed)
        log(`kept holds or terminations could not be delivered: ${messageOf(error)}`, {}, 'warn');
      hasFailed = true;
    }
  }
}
