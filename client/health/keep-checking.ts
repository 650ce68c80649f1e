/** Repeats the fleet's check and the search for lost rollouts, in a process with the store. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { dayMs } from '../../core/time/time-zone.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { HoldDelivery } from '../resume/deliver-holds.ts';
import { storeReader } from '../resume/store-reader.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import { checkFleet } from './check-fleet.ts';
import { FailingRunWatch } from './failing-runs.ts';
import { LostRolloutWatch } from './lost-rollouts.ts';
import { withOwnSignal } from '../../worker/temporal/own-signal.ts';

/** The pause before each round. After a restart, the agents have this long to reconnect. */
const roundMs = 5 * 60_000;

/** The pause between two searches for rollouts that have no workflow. */
const watchMs = 60_000;

/** The pause between two searches for holds that were kept while Temporal was down. */
const holdsMs = 10_000;

/** So many rounds must fail in a row, so that a restart of Temporal sends no notification. */
const notifiedFailures = 3;

const subject = 'daily-check';

export function checkIntervalMs({
  fleetCheckSeconds = 86_400,
}: Pick<ControlConfig, 'fleetCheckSeconds'>): number {
  return fleetCheckSeconds * 1000;
}

interface Checker {
  readonly target: Parameters<typeof connectClient>[0];
  readonly config: ControlConfig;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/** Checks the fleet and its rollouts repeatedly until `signal` is aborted. It never rejects. */
export async function keepChecking(given: Checker): Promise<void> {
  await Promise.all([
    keepCheckingFleet(given),
    keepWatchingRollouts(given),
    keepDeliveringHolds(given),
  ]);
}

async function connected(
  { target, config, signal }: Checker,
  work: (client: Client, store: ControlStore) => Promise<unknown>,
): Promise<void> {
  const client = await connectClient(target);
  try {
    const store = await openControlStore(config);
    try {
      await withOwnSignal(signal, (own) => client.withAbortSignal(own, () => work(client, store)));
    } finally {
      await store.close();
    }
  } finally {
    await client.connection.close();
  }
}

async function keepWatchingRollouts(given: Checker): Promise<void> {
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

async function keepDeliveringHolds(given: Checker): Promise<void> {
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

async function keepCheckingFleet(given: Checker): Promise<void> {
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
