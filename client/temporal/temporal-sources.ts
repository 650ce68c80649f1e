/** Reads Temporal directly, and the store and the machines through a control worker. */
import { randomUUID } from 'node:crypto';

import { WorkflowFailedError, WorkflowNotFoundError, type Client } from '@temporalio/client';

import type {
  KeepAnswer,
  KeepRequest,
  OpenRollouts,
  PlacedReplica,
  Recalled,
  RecallRequest,
} from '../../activities/contract.ts';
import { describeWorkflow, payloadValue } from '../../activities/control/describe-workflow.ts';
import type { RunName } from '../../control/runs/kept-run-table.ts';
import type { Ledger } from '../../core/decisions/ledger.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import type { Account } from '../../core/situation/answers.ts';
import { runState } from '../../core/temporal/run-state.ts';
import type { SentHold } from '../../workflows/messages.ts';
import type { MachinePause } from '../../workflows/questions/keep-hold.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';
import { goneParts, unnoticedMs } from '../resume/report-gone-parts.ts';
import type { LatestRun, RunSources } from '../resume/run-sources.ts';
import { idIn } from '../run-names.ts';
import { hasControlWorker, hasStore } from './recent-pollers.ts';
import { outcomeOfRun, queryRun, terminationOf } from './run-query.ts';

/**
 * How long to wait for a control worker, which usually answers in well under a second. A start and
 * a status also work without a worker.
 */
const answerMs = 5_000;

/** How long to wait for an agent. A running agent answers in milliseconds. */
const agentMs = 2_000;

/** Reads the control store without a worker, in a process that has it open. */
export interface StoreReader {
  recall(request: RecallRequest): Promise<Recalled>;
  openRollouts(): Promise<OpenRollouts>;
  keepHold?(request: KeepRequest): Promise<KeepAnswer>;
  keepDecisions?(run: RunName, decisions: Ledger): Promise<void>;
}

/** Resolves to null if this machine has no store that the caller may open. */
export type OpenStore = () => Promise<(StoreReader & { close(): Promise<void> }) | null>;

export class TemporalSources implements RunSources {
  readonly #client: Client;
  readonly #store: StoreReader | undefined;

  constructor({
    client,
    runs,
  }: {
    readonly client: Client;
    readonly runs?: StoreReader | undefined;
  }) {
    this.#client = client;
    this.#store = runs;
  }

  async latest(workflowId: string): Promise<LatestRun | null> {
    const found = await describeWorkflow(this.#client, workflowId);
    if (found === null) return null;
    const run = runState(found.status.name);
    const fleet = found.memo?.['fleet'];
    const listed = found.raw.workflowExecutionInfo?.searchAttributes?.indexedFields;
    const phase = payloadValue(listed?.['QuorumshiftPhase']);
    return {
      id: idIn(found.memo),
      run,
      outcome: run === 'completed' ? await outcomeOfRun(this.#client, found) : null,
      termination: run === 'terminated' ? await terminationOf(this.#client, found) : undefined,
      startedMs: found.startTime.getTime(),
      fleet: typeof fleet === 'string' ? fleet : undefined,
      phase: typeof phase === 'string' ? phase : undefined,
    };
  }

  async accounts(workflowId: string): Promise<readonly Account[] | undefined> {
    return (await this.status<{ accounts?: Account[] }>(workflowId))?.accounts;
  }

  /** Null if the workflow does not answer soon. */
  async status<Status>(workflowId: string): Promise<Status | null> {
    const [kind] = workflowId.split('/');
    const name = kind === 'replica' ? 'status' : `${kind}Status`;
    const query = { workflowId, name, withinMs: answerMs };
    return (await queryRun<Status>(this.#client, query)).status;
  }

  async goneClusters(fleet: string, rolloutId: string): Promise<string[]> {
    const gone = new Set<string>();
    for await (const part of goneParts(this.#client, ['migrateCluster'], Date.now() - unnoticedMs))
      if (part.parent === fleet && part.rolloutId === rolloutId) gone.add(part.workflowId);
    return [...gone];
  }

  async argumentOf(workflowId: string): Promise<unknown> {
    const { workflowService, options } = this.#client;
    const { history } = await workflowService.getWorkflowExecutionHistory({
      namespace: options.namespace,
      execution: { workflowId },
      maximumPageSize: 1,
    });
    const [first] = history?.events ?? [];
    return payloadValue(first?.workflowExecutionStartedEventAttributes?.input?.payloads?.[0]);
  }

  async recall(request: RecallRequest): Promise<Recalled | null> {
    return this.#store?.recall(request) ?? this.#askStore(request);
  }

  /** Null if there is no store, or if it does not answer soon. */
  async openRollouts(): Promise<OpenRollouts | null> {
    return this.#store?.openRollouts() ?? this.#askStore(null);
  }

  async records(replicas: readonly PlacedReplica[], withInput = false): Promise<PlacedRecord[]> {
    if (replicas.length === 0 || !(await hasControlWorker(this.#client))) return [...replicas];
    const given = { replicas, withInput, withNodes: true, waitMs: agentMs };
    return (
      (await this.#ask<PlacedRecord[]>('readRecords', given, answerMs + 3 * agentMs)) ?? [
        ...replicas,
      ]
    );
  }

  /** Null if there is no store, or if it does not answer soon. */
  async keep(request: KeepRequest): Promise<KeepAnswer | null> {
    if (this.#store?.keepHold) return this.#store.keepHold(request).catch(() => null);
    return (await hasStore(this.#client)) ? this.#ask('keepHold', request, 2 * answerMs) : null;
  }

  /** Does nothing if no workflow runs under the id. */
  async signalHold(workflowId: string, sent: SentHold): Promise<void> {
    try {
      await this.#client.workflow.getHandle(workflowId).signal('keptHold', sent);
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }

  /** @returns for each pause whether its machine obeys it; empty if no worker answers */
  async pauseOnMachines(pauses: readonly MachinePause[]): Promise<boolean[]> {
    return (await this.#ask<boolean[]>('pauseOnMachines', pauses, 4 * answerMs)) ?? [];
  }

  async #askStore<Answer>(request: RecallRequest | null): Promise<Answer | null> {
    return (await hasStore(this.#client)) ? this.#ask('recallRuns', request, answerMs) : null;
  }

  async #ask<Answer>(type: string, given: unknown, withinMs: number): Promise<Answer | null> {
    try {
      const answer: unknown = await this.#client.workflow.execute(type, {
        workflowId: `ask/${randomUUID()}`,
        taskQueue: controlTaskQueue,
        args: [given],
        workflowExecutionTimeout: withinMs,
      });
      return answer as Answer;
    } catch (error) {
      if (error instanceof WorkflowFailedError) return null;
      throw error;
    }
  }
}
