/** Repeats the fleet's check and the search for lost rollouts, in a process with the store. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import { messageOf } from '../../core/errors.ts';
import { dayMs } from '../../core/time/time-zone.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import { connected, type BackgroundWork } from '../background-work.ts';
import { keepDeliveringHolds } from '../resume/delivery-loop.ts';
import { storeReader } from '../resume/store-reader.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import { checkFleet } from './check-fleet.ts';
import { FailingRunWatch } from './failing-runs.ts';
import { LostRolloutWatch } from './lost-rollouts.ts';

/** The pause before each round. After a restart, the agents have this long to reconnect. */
const roundMs = 5 * 60_000;

/** The pause between two searches for rollouts that have no workflow. */
const watchMs = 60_000;

/** So many rounds must fail in a row, so that a restart of Temporal sends no notification. */
const notifiedFailures = 3;

const subject = 'daily-check';

export function checkIntervalMs({
  fleetCheckSeconds = 86_400,
}: Pick<ControlConfig, 'fleetCheckSeconds'>): number {
  return fleetCheckSeconds * 1000;
}

/** Checks the fleet and its rollouts and delivers holds, until `signal` aborts. Never rejects. */
export async function keepChecking(given: BackgroundWork): Promise<void> {
  await Promise.all([
    keepCheckingFleet(given),
    keepWatchingRollouts(given),
    keepDeliveringHolds(given),
  ]);
}

async function keepWatchingRollouts(given: BackgroundWork): Promise<void> {
  const { config, log, signal } = given;
  if (config.notify === null) return;
  const watch = new LostRolloutWatch();
  const failing = new FailingRunWatch();
  const look = async (client: Client, store: ControlStore): Promise<void> => {
    await watch.look(new TemporalSources({ client, runs: storeReader(store) }), store);
    await failing.look(client, store);
  };
  while (await delay(watchMs, true, { signal, ref: false }).catch(() => false)) {
    await connected(given, look).catch((error: unknown) => {
      if (!signal.aborted)
        log(`the rollouts could not be checked: ${messageOf(error)}`, {}, 'warn');
    });
  }
}

async function keepCheckingFleet(given: BackgroundWork): Promise<void> {
  const { config, log, signal } = given;
  const everyMs = checkIntervalMs(config);
  const round = (): Promise<void> =>
    connected(given, (client, store) =>
      checkFleet({ client, store, notifies: config.notify !== null, everyMs, signal }),
    );
  const pauseMs = Math.min(roundMs, everyMs);
  let [failures, sinceMs] = [0, Date.now()];
  const notify = async (kind: 'failed' | 'ended', text: string): Promise<void> => {
    if (config.notify === null || failures < notifiedFailures) return;
    const id = `${subject}/${sinceMs}/${kind}/${Math.floor((Date.now() - sinceMs) / dayMs)}`;
    const store = await openControlStore(config);
    try {
      await store.notices.put({ id, kind, subject, text });
    } finally {
      await store.close();
    }
  };
  while (await delay(pauseMs, true, { signal, ref: false }).catch(() => false)) {
    try {
      await round();
      await notify('ended', 'the fleet is being checked again');
      [failures, sinceMs] = [0, Date.now()];
    } catch (error) {
      if (signal.aborted) return;
      failures += 1;
      const text = `the fleet could not be checked: ${messageOf(error)}`;
      log(text, {}, 'warn');
      // If the store is down too, the next round tries again.
      await notify('failed', `${text}. Run "quorumshift doctor".`).catch(() => {});
    }
  }
}
