/** An upgrade: the real handover builds each open run's next request from its messages (OPS-24). */
import { rankOf, successorOf } from '../../../worker/control/handover/successor.ts';
import type { Server } from './server.ts';
import { overTheWire, type WorkflowRun } from './workflow-run.ts';

/** Parts go before their parents, and each takes a moment. @param onRun called just before */
export async function handOver(server: Server, onRun: (workflowId: string) => void): Promise<void> {
  const { world } = server;
  const runs = server.runningIds().flatMap((workflowId) => server.runOf(workflowId) ?? []);
  for (const run of runs.toSorted((a, b) => rankOf(a.type) - rankOf(b.type))) {
    await world.sleep(world.between(1, 300));
    if (!isLikeEarlier(run) || !server.hasWorker) continue;
    const { type, startedMs, history, info } = run;
    const earlier = {
      workflowId: info.workflowId,
      type,
      argument: run.received[0],
      startedMs,
      isFromClient: false,
      isUnbegun: history.seenTo === 0,
      messages: overTheWire(history.messages),
      seenTo: history.seenTo,
      listed: null,
    };
    const successor = successorOf(earlier, {}, world.nowMs);
    if (successor.is !== 'request')
      return world.violate('a run is not handed over', JSON.stringify(successor));
    world.note('fault', `${info.workflowId} is handed over`);
    world.reached.add(`${type} is handed over`);
    onRun(info.workflowId);
    run.close({ as: 'continued', args: [successor.request] });
  }
}

/** No earlier release has continued with today's state, or answered a request after a wait. */
function isLikeEarlier({ closing, info, openHandlers, untaken }: WorkflowRun): boolean {
  const isFirst = info.runId === info.firstExecutionRunId;
  return closing === null && isFirst && openHandlers.size + untaken.size === 0;
}
