/** `status` and `resume`: the clients' own code, on the simulated server. */
import { ApplicationFailure } from '@temporalio/common';

import { findInterrupted, type InterruptedRun } from '../../../client/resume/find-interrupted.ts';
import { readSituation } from '../../../client/resume/read-situation.ts';
import { continueRun, resumeRunning } from '../../../client/resume/resume-run.ts';
import { revivalOf } from '../../../client/resume/rollout-revival.ts';
import type { LatestRun, RunSources } from '../../../client/resume/run-sources.ts';
import { idIn, type RunSubject } from '../../../client/run-names.ts';
import { recallRun } from '../../../control/runs/recall-run.ts';
import { liftOf } from '../../../core/decisions/decision.ts';
import { fail, hasCode } from '../../../core/errors.ts';
import { subjectText, type ResumeForm } from '../../../core/situation/commands.ts';
import type { Situation } from '../../../core/situation/situation.ts';
import { interruptionIn, type Interruption } from '../../../core/view/interruption.ts';
import type { Accepted, WithAccounts } from '../../../workflows/messages.ts';
import type { PlacedRecord } from '../../../workflows/questions/recall-runs.ts';
import type { Server } from '../temporal/server.ts';
import type { ControlPlane } from './control-plane.ts';

export class Resuming {
  readonly sources: RunSources;
  readonly #server: Server;
  readonly #by: string;

  constructor(server: Server, control: ControlPlane, by = 'operator') {
    this.#by = by;
    this.#server = server;
    this.sources = {
      latest: async (workflowId) => latestOf(server, workflowId),
      accounts: async (workflowId) => accountsOf(server, workflowId),
      argumentOf: async (workflowId) => server.runOf(workflowId)?.received[0],
      recall: async (request) =>
        server.world.nowMs < control.storeDownUntilMs ? null : recallRun(control.store, request),
      records: async (replicas, withInput = false) => {
        if (!server.hasWorker) return [...replicas];
        const args = [{ replicas, withInput, withNodes: true, waitMs: 2_000 }];
        const workflowId = `ask/${server.newId()}`;
        const closing = await server.start({ type: 'readRecords', workflowId, args });
        return closing.as === 'completed' ? (closing.result as PlacedRecord[]) : [...replicas];
      },
    };
  }

  /** Null unless the run is interrupted. */
  async status(workflowId: string): Promise<Interruption | null> {
    const run = await findInterrupted(this.sources, { workflowId });
    return run && interruptionIn(await readSituation(this.sources, run), run.cause);
  }

  /** Null if the run has ended, is unknown, or has only just begun. */
  async situation(workflowId: string): Promise<Situation | null> {
    const run = await findInterrupted(this.sources, { workflowId });
    if (run !== null) return readSituation(this.sources, run);
    const accounts = accountsOf(this.#server, workflowId);
    const id = latestOf(this.#server, workflowId)?.id ?? '';
    return accounts?.[0]?.holds ? readSituation(this.sources, { workflowId, id, accounts }) : null;
  }

  /** @returns the rollout that has got a new workflow, or null if there is none to continue */
  async resume(name: string, operationId = this.#server.newId()): Promise<string | null> {
    const answer = await this.#continue(name, { ifInterrupted: true }, operationId).catch(
      (error: unknown) => {
        if (!hasCode(error, 'run.abandoned')) throw error;
        return this.#continue(name, { lift: error.details['lift']?.split(',') ?? [] }, operationId);
      },
    );
    return answer?.continued?.name.replace(' ', '/') ?? null;
  }

  /** Runs the whole `resume` command. */
  async send(workflowId: string, form: ResumeForm): Promise<Accepted> {
    const id = latestOf(this.#server, workflowId)?.id ?? '';
    return (
      (await this.#continue(workflowId, form, this.#server.newId())) ??
      resumeRunning(
        this.sources,
        subjectOf(workflowId),
        { ...form, by: this.#by },
        async (sent) => ({
          ...(await this.#update(workflowId, 'resume', sent)),
          rolloutId: id,
        }),
      )
    );
  }

  #continue(name: string, form: ResumeForm, operationId: string): Promise<Accepted | null> {
    const start = async (run: InterruptedRun, lift: readonly string[]): Promise<boolean> => {
      if (run.placed !== undefined) return false;
      const { workflowId, id: rolloutId } = run;
      const { type, request } = await revivalOf(this.sources, run);
      if (this.#server.isRunning(workflowId)) return false;
      const resume = { operationId, by: this.#by, lift };
      const args = [{ ...request, resume, decisions: liftOf(workflowId, lift, resume) }];
      void this.#server.start({ type, workflowId, args, memo: { rolloutId } });
      return true;
    };
    const continuePart = (
      { workflowId }: { workflowId: string },
      part: string,
      lift: readonly string[],
    ) => this.#update(workflowId, 'continuePart', { part, lift });
    return continueRun(
      { sources: this.sources, by: this.#by, start, continuePart },
      subjectOf(name),
      form,
    );
  }

  async #update(workflowId: string, name: string, more: object): Promise<Accepted> {
    const given = { operationId: this.#server.newId(), by: this.#by, ...more };
    try {
      return (await this.#server.update(workflowId, { name, given })) as Accepted;
    } catch (error) {
      if (!(error instanceof ApplicationFailure) || error.type !== 'run.held') throw error;
      throw fail('run.held', { subject: workflowId, actual: error.message });
    }
  }
}

export function subjectOf(workflowId: string): RunSubject {
  return { path: null, workflowId, text: subjectText(workflowId), idName: 'rolloutId', id: null };
}

function accountsOf(server: Server, workflowId: string): WithAccounts['accounts'] {
  const [kind] = workflowId.split('/');
  if (!server.isRunning(workflowId) || !server.hasWorker) return undefined;
  try {
    const name = kind === 'replica' ? 'status' : `${kind}Status`;
    return (server.runOf(workflowId)?.query(name) as WithAccounts | undefined)?.accounts;
  } catch (error) {
    if (String(error).includes('has not been read yet')) return undefined;
    throw error;
  }
}

function latestOf(server: Server, workflowId: string): LatestRun | null {
  const run = server.runOf(workflowId);
  if (run === undefined) return null;
  const { closing, startedMs } = run;
  const memo = server.memoOf(workflowId) ?? {};
  const outcome = closing?.as === 'completed' ? (closing.result as LatestRun).outcome : null;
  const state = closing === null || closing.as === 'continued' ? 'running' : closing.as;
  const [fleet, phase] = [memo['fleet'], run.shown['QuorumshiftPhase']] as (string | undefined)[];
  return { id: idIn(memo), run: state, outcome, startedMs, fleet, phase };
}
