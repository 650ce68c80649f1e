/**
 * An upgrade from this release to itself: the real handover reads each open run's checkpoint from
 * its history (OPS-24). The run must then have the same policy and decisions.
 */
import { isDeepStrictEqual } from 'node:util';

import { without } from '../../../core/without.ts';
import type { EarlierRun } from '../../../worker/control/handover/earlier-run.ts';
import { newestCheckpoint } from '../../../worker/control/handover/read-checkpoint.ts';
import { rankOf, successorOf } from '../../../worker/control/handover/successor.ts';
import type { Server } from './server.ts';
import { overTheWire, type WorkflowRun } from './workflow-run.ts';

/** Parts go before their parents, and each takes a moment. @param onRun called just before */
export async function handOver(server: Server, onRun: (workflowId: string) => void): Promise<void> {
  const { world } = server;
  const ids = server.runningIds();
  const rankOfId = (workflowId: string): number => rankOf(server.runOf(workflowId)?.type ?? '');
  for (const workflowId of ids.toSorted((a, b) => rankOfId(a) - rankOfId(b))) {
    await world.sleep(world.between(1, 300));
    const run = server.runOf(workflowId);
    // The client of an update that is cut off repeats it, which the simulated operators do not.
    if (run?.closing !== null || run.openHandlers.size + run.untaken.size > 0) continue;
    if (!server.hasWorker) continue;
    onRun(workflowId);
    await handOverRun(server, run);
  }
}

export function historyOf({ type, startedMs, history, info, received }: WorkflowRun): EarlierRun {
  return {
    workflowId: info.workflowId,
    type,
    argument: received[0],
    startedMs,
    isFromClient: false,
    isUnbegun: history.seenTo === 0 && info.runId === info.firstExecutionRunId,
    messages: overTheWire(history.messages),
    seenTo: history.seenTo,
    listed: null,
  };
}

export async function handOverRun(server: Server, run: WorkflowRun): Promise<void> {
  const { world } = server;
  const { workflowId, runId, firstExecutionRunId } = run.info;
  const successor = successorOf(historyOf(run), {}, world.nowMs);
  if (successor.is !== 'request')
    return world.violate('a run is not handed over', JSON.stringify(successor));
  world.note('fault', `${workflowId} is handed over`);
  world.reached.add(`${run.type} is handed over`);
  if (runId !== firstExecutionRunId) world.reached.add('a continued run is handed over');
  // Like any new workflow, it notifies of a standing problem once more.
  server.starts += 1;
  const before = decisionsOf(run);
  run.close({ as: 'continued', args: [successor.request] });
  await world.sleep(0);
  const next = server.runOf(workflowId);
  const after = next?.closing === null && next.history.messages.every(isOwn) && decisionsOf(next);
  if (before && after && !isDeepStrictEqual(before, after))
    world.violate('a handover changes a decision', JSON.stringify([workflowId, before, after]));
}

function isOwn({ kind }: EarlierRun['messages'][number]): boolean {
  return kind !== 'update' && kind !== 'signal';
}

const queries: Readonly<Record<string, string>> = {
  migrateReplica: 'status',
  migrateCluster: 'clusterStatus',
  migrateFleet: 'fleetStatus',
};

/** These are found again after a moment, or only describe the workflow. */
const passing = [
  'resumedBy',
  'needsSlot',
  'isMoving',
  'isVerified',
  'accounts',
  'hasAbandon',
  'rollbackPauses',
  'lines',
  'inbox',
  'input',
];

/** What its status shows, and what its next handover would keep. Null if it has no status yet. */
function decisionsOf(run: WorkflowRun): object | null {
  const checkpoint = newestCheckpoint(historyOf(run));
  if (checkpoint === null || checkpoint.inbox.length > 0) return null;
  if (checkpoint.kind === 'cluster' && checkpoint.input === null) return null;
  // The new workflow of a lock may grant a waiting request at once.
  if (checkpoint.kind === 'lock' && checkpoint.queue.length > 0) return null;
  const status = run.query(queries[run.type] ?? 'leaseStatus') as
    | Record<string, unknown>
    | undefined;
  if (status === undefined) return null;
  const { input, rollout, policy, paused, bytesPerSecond, holders } = status;
  const kept = without<Record<string, unknown>, string>({ ...checkpoint }, passing);
  return { input, rollout, policy, paused, bytesPerSecond, holders, kept };
}
