/**
 * The store worker: runs the activities of the control plane's own store, sends its
 * notifications, and keeps the schedules. There may be several processes: on SQLite's machine, or
 * anywhere with PostgreSQL.
 */
import type { NativeConnection } from '@temporalio/worker';

import { createGateActivities } from '../../activities/control/gate-activities.ts';
import { createStoreActivities } from '../../activities/control/store-activities.ts';
import { GateKeeper } from '../../control/gates/gate-keeper.ts';
import { NoticeSender } from '../../control/notifications/notification-sender.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { storeTaskQueue } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import type { ControlConfig } from '../../schemas/control-config.ts';
import { createWorker } from '../temporal/create-worker.ts';
import { drain } from '../temporal/drain.ts';
import { connectClient } from '../temporal/temporal-connection.ts';
import { runWorker } from '../temporal/worker-connection.ts';
import { FrozenRuns } from './frozen-runs.ts';
import { notifyOfStranded, showStore } from './handover/earlier-store.ts';
import { keepSchedules } from './keep-schedules.ts';
import { StoreRefill, temporalSource } from './refill-store.ts';

/** Most activities wait for the disk, one after the other; some call the server. */
const concurrentActivities = 32;

/** A fleet's rollout has some ten activities a second here. */
const pollers = { type: 'simple-maximum', maximum: 4 } as const;

/** How long running activities may take to finish before the process exits. */
const shutdownGraceMs = 5_000;

export interface StoreWorker {
  /**
   * Resolves when the worker has drained and the store is closed, and rejects if the worker fails.
   */
  run(): Promise<void>;
  shutdown(): void;
}

/** @throws `store.unusable`, `temporal.unavailable` */
export async function createStoreWorker(options: {
  readonly connection: NativeConnection;
  readonly address: string;
  readonly namespace: string;
  readonly config: ControlConfig;
  readonly log: Log;
  /** Another queue than the product's, for tests. */
  readonly taskQueue?: string;
}): Promise<StoreWorker> {
  const { connection, namespace, config, log } = options;
  const { notify, controlDir } = config;
  const client = await connectClient(options);
  const store = await openControlStore(config).catch(async (error: unknown) => {
    await client.connection.close();
    throw error;
  });
  const close = async () => {
    await client.connection.close();
    await store.close();
  };
  const stopped = new AbortController();
  const { signal } = stopped;
  const frozen = new FrozenRuns();
  const refill = new StoreRefill(store, temporalSource(client, signal));
  const ofStore = createStoreActivities({ store, client, notifies: notify !== null });
  try {
    const worker = await createWorker({
      connection,
      namespace,
      taskQueue: options.taskQueue ?? storeTaskQueue,
      activities: {
        ...frozen.noting(refill.guarding(ofStore)),
        ...createGateActivities(store, new GateKeeper(config)),
      },
      activityTaskPollerBehavior: pollers,
      maxConcurrentActivityTaskExecutions: concurrentActivities,
      shutdownGraceTime: shutdownGraceMs,
    });
    const pageUrl = config.pageUrl ?? config.api.proxy?.origin;
    const sender = notify && new NoticeSender({ store, notify, controlDir, log, pageUrl });
    log(`the control plane's store is in ${store.place}`);
    return {
      run: async () => {
        sender?.start();
        const keeping = keepSchedules({
          client,
          store,
          notifies: notify !== null,
          log,
          signal,
          keyDir: config.keyDir,
        });
        const showing = options.taskQueue === undefined && showStore(client, signal);
        const notifying = notify !== null && notifyOfStranded(client, store, signal);
        const waking = frozen.keepWaking(client, store, signal);
        const refilling = refill.keepRefilling(log, signal);
        try {
          await runWorker(worker);
        } finally {
          stopped.abort();
          await Promise.all([sender?.stop(), keeping, showing, notifying, waking, refilling]);
          await close();
        }
      },
      shutdown: () => drain(worker),
    };
  } catch (error) {
    await close();
    throw error;
  }
}
