/** Repeats the delivery of the holds that were kept while Temporal was down (OPS-20). */
import { setTimeout as delay } from 'node:timers/promises';

import { messageOf } from '../../core/errors.ts';
import { connected, type BackgroundWork } from '../background-work.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import { HoldDelivery } from './deliver-holds.ts';

/** The pause between two searches. */
const holdsMs = 10_000;

/** Runs until `signal` is aborted. It never rejects. */
export async function keepDeliveringHolds(given: BackgroundWork): Promise<void> {
  const { log, signal } = given;
  const delivery = new HoldDelivery();
  let hasFailed = false;
  while (await delay(holdsMs, true, { signal, ref: false }).catch(() => false)) {
    try {
      await connected(given, async (client, store) => {
        const sources = new TemporalSources({ client });
        do await delivery.deliver(store, (to, sent) => sources.signalHold(to, sent));
        while (await delay(holdsMs, true, { signal, ref: false }).catch(() => false));
      });
    } catch (error) {
      if (!signal.aborted && !hasFailed)
        log(`kept holds could not be delivered: ${messageOf(error)}`, {}, 'warn');
      hasFailed = true;
    }
  }
}
