/** Repeats the fleet's check in a process that has the control store. */
import { setTimeout as delay } from 'node:timers/promises';

import { openControlStore } from '../../control/store/control-store.ts';
import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { checkFleet } from './check-fleet.ts';
import { withOwnSignal } from '../../worker/temporal/own-signal.ts';

/** The pause before each round. After a restart, the agents have this long to reconnect. */
const roundMs = 5 * 60_000;

export function checkIntervalMs({
  fleetCheckSeconds = 86_400,
}: Pick<ControlConfig, 'fleetCheckSeconds'>): number {
  return fleetCheckSeconds * 1000;
}

/** Checks the fleet repeatedly until `signal` is aborted. It never rejects. */
export async function keepChecking(given: {
  readonly target: Parameters<typeof connectClient>[0];
  readonly config: ControlConfig;
  readonly log: Log;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { target, config, log, signal } = given;
  const everyMs = checkIntervalMs(config);
  const round = async () => {
    const client = await connectClient(target);
    try {
      const store = await openControlStore(config);
      const checker = { client, store, notifies: config.notify !== null, everyMs, signal };
      try {
        await withOwnSignal(signal, (own) =>
          client.withAbortSignal(own, () => checkFleet(checker)),
        );
      } finally {
        await store.close();
      }
    } finally {
      await client.connection.close();
    }
  };
  const pauseMs = Math.min(roundMs, everyMs);
  while (await delay(pauseMs, true, { signal, ref: false }).catch(() => false)) {
    await round().catch((error: unknown) => {
      if (!signal.aborted) log(`the fleet could not be checked: ${messageOf(error)}`, {}, 'warn');
    });
  }
}
