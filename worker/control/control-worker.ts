/**
 * The control worker: runs workflows, touches no machine. Any number of them may run. Each serves
 * two task queues: new runs have the code in `workflows/`, and runs that an earlier release began
 * have the code that they began with.
 */
import { hostname } from 'node:os';

import { Client } from '@temporalio/client';
import type { NativeConnection } from '@temporalio/worker';

import { packageVersion } from '../../activities/package-version.ts';
import { createSignalActivities } from '../../activities/control/send-signals.ts';
import { createAnswerActivities } from '../../activities/members/signed-answers.ts';
import { readTrustedKeys } from '../../control/signing/key-directory.ts';
import { controlPoller, controlTaskQueue, releasedTaskQueue } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { createWorker } from '../temporal/create-worker.ts';
import { drain } from '../temporal/drain.ts';
import { connectClient } from '../temporal/temporal-connection.ts';
import { runWorkers } from '../temporal/worker-connection.ts';
import { moveSchedules } from './move-schedules.ts';
import { releasedWorkflows } from './released-workflows.ts';
import { workflowBundle } from './workflow-bundle.ts';

/**
 * A task for a killed worker waits this long. With a shorter time-out, a worker that is merely busy
 * is skipped, and another worker has to replay the run's whole history.
 */
const stickyTimeoutMs = 5_000;

/** How long running tasks may take to finish before a stop. */
const shutdownGraceMs = 5_000;

/** Each cached workflow holds some 100 kB. */
const maxCachedWorkflows = 500;

/** The number of released runs only decreases. An uncached run is replayed from its history. */
const maxCachedReleased = 100;

/** The fewest that the SDK allows: one for new tasks, one for those of cached workflows. */
const releasedPollers = { type: 'simple-maximum', maximum: 2 } as const;

/** Batches of signals that are sent at once: more would only wait in the server. */
const signalBatches = 8;

/**
 * Each poller reserves a slot for a batch. The other slots are for batches that arrive without a
 * poll.
 */
const signalPollers = { type: 'simple-maximum', maximum: 2 } as const;

export interface ControlWorker {
  /** Resolves when it has drained; rejects when it failed. */
  run(): Promise<void>;
  shutdown(): void;
}

export async function createControlWorker(options: {
  readonly connection: NativeConnection;
  readonly namespace: string;
  readonly log: Log;
  /**
   * The server's address. Without it, signals share the workers' connection, which retries too
   * long.
   */
  readonly address?: string;
  /** Has the machines' public keys. Without them, a signed rollout waits. */
  readonly keyDir?: string | undefined;
}): Promise<ControlWorker> {
  const { connection, namespace, address, keyDir } = options;
  if (keyDir !== undefined) await readTrustedKeys(keyDir);
  const client = address === undefined ? null : await connectClient({ address, namespace });
  const shared = {
    connection,
    namespace,
    identity: controlPoller(packageVersion(), { pid: process.pid, hostname: hostname() }),
    stickyQueueScheduleToStartTimeout: stickyTimeoutMs,
    shutdownGraceTime: shutdownGraceMs,
  };
  const workers = await Promise.all([
    createWorker({
      ...shared,
      taskQueue: controlTaskQueue,
      workflowBundle: await workflowBundle(),
      maxCachedWorkflows,
      activities: {
        ...createSignalActivities(client ?? new Client({ connection, namespace })),
        ...createAnswerActivities(keyDir),
      },
      activityTaskPollerBehavior: signalPollers,
      maxConcurrentActivityTaskExecutions: signalBatches,
    }),
    createWorker({
      ...shared,
      taskQueue: releasedTaskQueue,
      workflowBundle: await releasedWorkflows(),
      maxCachedWorkflows: maxCachedReleased,
      workflowTaskPollerBehavior: releasedPollers,
    }),
  ]);
  const shutdown = () => workers.forEach(drain);
  return {
    run: async () => {
      const running = runWorkers(workers);
      const stopMoving = moveSchedules(options);
      try {
        await running;
      } finally {
        stopMoving();
        await client?.connection.close();
      }
    },
    shutdown,
  };
}
