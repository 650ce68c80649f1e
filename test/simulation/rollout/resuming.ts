/** `status` and `resume` of interrupted runs: the clients' own code, on the simulated server. */
import {
  findInterrupted,
  interruptionOf,
  outermost,
} from '../../../client/resume/interrupted-runs.ts';
import { revivalOf } from '../../../client/resume/rollout-revival.ts';
import type { LatestRun, RunSources } from '../../../client/resume/run-sources.ts';
import { idIn } from '../../../client/run-names.ts';
import { recallRun } from '../../../control/runs/recall-run.ts';
import type { Interruption } from '../../../core/view/interruption.ts';
import type { PlacedRecord } from '../../../workflows/questions/recall-runs.ts';
import type { Server } from '../temporal/server.ts';
import type { ControlPlane } from './control-plane.ts';

export class Resuming {
  readonly sources: RunSources;
  readonly #server: Server;

  constructor(server: Server, control: ControlPlane) {
    this.#server = server;
    this.sources = {
      latest: async (workflowId) => latestOf(server, workflowId),
      argumentOf: async (workflowId) => server.runOf(workflowId)?.received[0],
      recall: async (request) =>
        server.world.nowMs < control.storeDownUntilMs ? null : recallRun(control.store, request),
      records: async (replicas, withInput = false) => {
        const args = [{ replicas, withInput, waitMs: 2_000 }];
        const workflowId = `ask/${server.newId()}`;
        const closing = await server.start({ type: 'readRecords', workflowId, args });
        return closing.as === 'completed' ? (closing.result as PlacedRecord[]) : [...replicas];
      },
    };
  }

  /** Null unless the run is interrupted. */
  async status(workflowId: string): Promise<Interruption | null> {
    const run = await findInterrupted(this.sources, { workflowId });
    return run && interruptionOf(this.sources, run);
  }

  /** @returns the rollout that it has started a workflow for; null if there is none to continue */
  async resume(name: string, operationId = this.#server.newId()): Promise<string | null> {
    const found = await findInterrupted(this.sources, { workflowId: name });
    const run = found && outermost(found);
    if (run?.parent !== null || run.workflowId.startsWith('replica/')) return null;
    const { workflowId, id: rolloutId } = run;
    const { type, request } = await revivalOf(this.sources, run);
    if (this.#server.isRunning(workflowId)) return null;
    const args = [{ ...request, resume: { operationId, by: 'operator' } }];
    void this.#server.start({ type, workflowId, args, memo: { rolloutId } });
    return workflowId;
  }
}

function latestOf(server: Server, workflowId: string): LatestRun | null {
  const run = server.runOf(workflowId);
  if (run === undefined) return null;
  const { closing, startedMs } = run;
  const memo = server.memoOf(workflowId) ?? {};
  const outcome = closing?.as === 'completed' ? (closing.result as LatestRun).outcome : null;
  const state = closing === null || closing.as === 'continued' ? 'running' : closing.as;
  return { id: idIn(memo), run: state, outcome, startedMs, fleet: memo['fleet'] as string };
}
