/** The agent: runs the activities of its machine, on a queue for work and one for steering it. */
import { hostname } from 'node:os';

import type { NativeConnection } from '@temporalio/worker';

import type { AgentContext } from '../../activities/agent-context.ts';
import { agentPoller, hostControlTaskQueue, hostTaskQueue } from '../../core/ids.ts';
import { createWorker } from '../temporal/create-worker.ts';
import { drain } from '../temporal/drain.ts';
import { connectClient } from '../temporal/temporal-connection.ts';
import { runWorkers } from '../temporal/worker-connection.ts';
import { guardedControlActivities, guardedHostActivities } from './orders/guarded-activities.ts';
import { failOrphanedAttempts } from './report-orphans.ts';

/** Bulk work of more replicas at once would only share the disk. */
const concurrentSteps = 4;

/** Steering activities are short, and must never queue behind work. */
const concurrentControl = 16;

/** One or two polls per queue, because a fleet has thousands of queues. */
const pollers = { type: 'simple-maximum', maximum: 2 } as const;

/** Running activities are told to stop, and get this long to finish before the process exits. */
const shutdownGraceMs = 5_000;

/** How soon a pause, a cancel or a progress line takes effect (the default waits 60 s). */
const heartbeatThrottleMs = 1_000;

export interface AgentWorkers {
  /** Resolves when both have drained; rejects when one failed. */
  run(): Promise<void>;
  shutdown(): void;
}

export async function createAgentWorkers(options: {
  readonly connection: NativeConnection;
  readonly address: string;
  readonly namespace: string;
  readonly context: AgentContext;
  /** The text that a status shows for the steps during which the previous agent exited. */
  readonly endedBefore?: string;
}): Promise<AgentWorkers> {
  const { connection, namespace, context } = options;
  const client = await connectClient(options);
  try {
    await failOrphanedAttempts(client, context.config.stateDir, options.endedBefore);
  } finally {
    await client.connection.close();
  }
  const shared = {
    connection,
    namespace,
    identity: agentPoller(context.agentId, {
      pid: process.pid,
      hostname: context.runsOn?.computer ?? hostname(),
    }),
    activityTaskPollerBehavior: pollers,
    shutdownGraceTime: shutdownGraceMs,
    maxHeartbeatThrottleInterval: heartbeatThrottleMs,
    defaultHeartbeatThrottleInterval: heartbeatThrottleMs,
  };
  const work = await createWorker({
    ...shared,
    taskQueue: hostTaskQueue(context.config.host),
    activities: guardedHostActivities(context),
    maxConcurrentActivityTaskExecutions: concurrentSteps,
  });
  const control = await createWorker({
    ...shared,
    taskQueue: hostControlTaskQueue(context.config.host),
    activities: guardedControlActivities(context),
    maxConcurrentActivityTaskExecutions: concurrentControl,
  }).catch((error: unknown) => {
    // Only a worker that has run releases its connection.
    work.run().catch(() => {});
    drain(work);
    throw error;
  });
  return {
    run: () => runWorkers([work, control]),
    shutdown: () => {
      drain(work);
      drain(control);
    },
  };
}
