/** The connections of the work that a control process repeats beside its workers. */
import type { Client } from '@temporalio/client';

import { openControlStore, type ControlStore } from '../control/store/control-store.ts';
import type { Log } from '../core/log.ts';
import type { ControlConfig } from '../schemas/control-config.ts';
import { withOwnSignal } from '../worker/temporal/own-signal.ts';
import { connectClient } from '../worker/temporal/temporal-connection.ts';

export interface BackgroundWork {
  readonly target: Parameters<typeof connectClient>[0];
  readonly config: ControlConfig;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export async function connected(
  { target, config, signal }: BackgroundWork,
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
