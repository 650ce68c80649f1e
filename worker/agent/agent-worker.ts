/** The agent: runs the activities of its machine, on a queue for work and one for steering it. */
import { hostname } from 'node:os';

import { Worker, type NativeConnection } from '@temporalio/worker';

import type { AgentContext } from '../../activities/agent-context.ts';
import {
  createControlActivities,
  createHostActivities,
} from '../../activities/create-activities.ts';
import { agentPoller, hostControlTaskQueue, hostTaskQueue } from '../../core/ids.ts';
import { drain } from '../temporal/drain.ts';
import { connectClient } from '../temporal/temporal-connection.ts';
import { failOrphanedAttempts } from './report-orphans.ts';

/** Bulk work of more replicas at once would only share the disk. */
const concurrentSteps = 4;

/** Steering is short; it must never wait behind work. */
const concurrentControl = 16;

/** One or two polls a queue: a fleet has thousands of queues. */
const pollers = { type: 'simple-maximum', maximum: 2 } as const;

/** What is under way is told to stop, and may end, before the process does. */
const shutdownGraceMs = 5_000;

/** How soon a pause, a cancel or a progress line passes (the default waits 60 s). */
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
  /** What a status shows of the steps in which the agent before this one ended. */
  readonly endedBefore?: string;
}): Promise<AgentWorkers> {
  const { connection, namespace, context } = options;
  const client = await connectClient(options);
  await failOrphanedAttempts(client, context.config.stateDir, options.endedBefore);
  await client.connection.close();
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
  const work = await Worker.create({
    ...shared,
    taskQueue: hostTaskQueue(context.config.host),
    activities: createHostActivities(context),
    maxConcurrentActivityTaskExecutions: concurrentSteps,
  });
  const control = await Worker.create({
    ...shared,
    taskQueue: hostControlTaskQueue(context.config.host),
    activities: createControlActivities(context),
    maxConcurrentActivityTaskExecutions: concurrentControl,
  });
  return {
    run: async () => {
      await Promise.all([work.run(), control.run()]);
    },
    shutdown: () => {
      drain(work);
      drain(control);
    },
  };
}
