/**
 * The control worker: runs workflows, touches no machine. Any number of them may run. Each also
 * hands the runs of earlier releases over to this release's code.
 */
import { hostname } from 'node:os';

import { Client } from '@temporalio/client';
import type { NativeConnection } from '@temporalio/worker';

import { markActivities } from '../../activities/control/mark-checkpoint.ts';
import { createSignalActivities } from '../../activities/control/send-signals.ts';
import { createAnswerActivities } from '../../activities/members/signed-answers.ts';
import { packageVersion } from '../../activities/package-version.ts';
import { readTrustedKeys } from '../../control/signing/key-directory.ts';
import { controlPoller, controlTaskQueue, earlierTaskQueues } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { createWorker } from '../temporal/create-worker.ts';
import { drain } from '../temporal/drain.ts';
import { connectClient } from '../temporal/temporal-connection.ts';
import { runWorker } from '../temporal/worker-connection.ts';
import { Handover } from './handover/hand-over.ts';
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

/** Batches of signals that are sent at once: more would only wait in the server. */
const signalBatches = 8;

/**
 * Each poller reserves a slot for a batch. The other slots are for batches that arrive without a
 * poll.
 */
const signalPollers = { type: 'simple-maximum', maximum: 2 } as const;

export interface ControlWorker {
  /** Resolves when the worker has drained, and rejects if the worker fails. */
  run(): Promise<void>;
  /** Resolves once the worker has tried to hand over the runs that were open at its start. */
  readonly handedOver: Promise<void>;
  shutdown(): void;
}

export async function createControlWorker(options: {
  readonly connection: NativeConnection;
  readonly namespace: string;
  readonly log: Log;
  /**
   * The server's address. Without it, signals share the workers' connection, which retries too
   * long, and no run is handed over.
   */
  readonly address?: string;
  /** The directory with the machines' public keys. Without them, a signed rollout waits. */
  readonly keyDir?: string | undefined;
  /** The installation has no control store, so no migration waits for one. */
  readonly isStoreless?: boolean;
}): Promise<ControlWorker> {
  const { connection, namespace, address, keyDir } = options;
  if (keyDir !== undefined) await readTrustedKeys(keyDir);
  const client = address === undefined ? null : await connectClient({ address, namespace });
  const identity = controlPoller(
    packageVersion(),
    { pid: process.pid, hostname: hostname() },
    options.isStoreless,
  );
  const worker = await createWorker({
    connection,
    namespace,
    identity,
    stickyQueueScheduleToStartTimeout: stickyTimeoutMs,
    shutdownGraceTime: shutdownGraceMs,
    taskQueue: controlTaskQueue,
    workflowBundle: await workflowBundle(),
    maxCachedWorkflows,
    activities: {
      ...createSignalActivities(client ?? new Client({ connection, namespace })),
      ...createAnswerActivities(keyDir),
      ...markActivities,
    },
    activityTaskPollerBehavior: signalPollers,
    maxConcurrentActivityTaskExecutions: signalBatches,
  });
  let onRound = (): void => {};
  const handedOver = new Promise<void>((resolve) => (onRound = resolve));
  const stopped = new AbortController();
  const route = client && { client, identity, from: earlierTaskQueues, to: controlTaskQueue };
  const handover = route && new Handover(route, { log: options.log, signal: stopped.signal });
  return {
    handedOver,
    run: async () => {
      const handing = handover && Promise.all([handover.poll(), handover.keepUp(onRound)]);
      if (handing === null) onRound();
      try {
        await runWorker(worker);
      } finally {
        stopped.abort();
        await handing;
        await client?.connection.close();
      }
    },
    shutdown: () => {
      stopped.abort();
      drain(worker);
    },
  };
}
