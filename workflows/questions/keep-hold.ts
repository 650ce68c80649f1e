/**
 * Workflows with which a client queues a hold that no workflow has accepted, and delivers the hold
 * to machines (OPS-20).
 */
import { proxyActivities } from '@temporalio/workflow';

import type {
  ControlActivities,
  KeepAnswer,
  KeepRequest,
  PlacedReplica,
} from '../../activities/contract.ts';
import type { PlainHold } from '../../core/decisions/decision.ts';
import { contractVersion, hostControlTaskQueue } from '../../core/ids.ts';
import { askAgent } from '../shared/agent-calls.ts';
import { readRecord } from '../shared/read-record.ts';
import { storeCalls } from '../shared/store-calls.ts';

export function keepHold(request: KeepRequest): Promise<KeepAnswer> {
  return storeCalls().keepHold(request);
}

export interface MachinePause extends PlacedReplica {
  /**
   * The lease of a workflow that has closed. The next workflow has a higher lease, and so takes
   * precedence.
   */
  readonly lease: number;
  /** The new hold, and the holds that the machine already has. */
  readonly holds: readonly PlainHold[];
  readonly bytesPerSecond: number | null;
}

/** A version higher than that of any request of the closed workflow that may still arrive. */
const lastVersion = 2 ** 31 - 1;

/**
 * Pauses migrations that have no workflow.
 * @returns for each migration, whether its machine has applied the pause
 */
export function pauseOnMachines(pauses: readonly MachinePause[]): Promise<boolean[]> {
  return Promise.all(pauses.map((one) => pauseOnMachine(one).catch(() => false)));
}

async function pauseOnMachine(pause: MachinePause): Promise<boolean> {
  const { replica, host, lease, holds, bytesPerSecond } = pause;
  const agent = proxyActivities<ControlActivities>({
    ...askAgent,
    taskQueue: hostControlTaskQueue(host),
  });
  const { agentId } = await agent.ping();
  const order = { lease, version: lastVersion };
  const control = { order, paused: true, heldBy: holds, bytesPerSecond };
  await agent.setControl({ contractVersion, agentId, replica, ...control });
  // A rescue that has begun meanwhile has a higher lease, and ignores the pause.
  const record = await readRecord(agent, replica, false);
  // An agent of 0.16.0 returns no ids.
  const isWritten = holds.every(({ by, atMs }) =>
    record?.holds?.some((one) => one.by === by && one.atMs === atMs),
  );
  return record?.lease === lease && record.recovery?.isRunning !== true && isWritten;
}
