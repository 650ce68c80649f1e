/**
 * Refills a restored control store from Temporal (OPS-16). A workflow writes to the store only when
 * its run changes, and a closed workflow never does, so a restore would lose the later decisions
 * for good. The store worker therefore queries every workflow that was open after the backup, and
 * repeats its last write. That is safe at any time: decisions merge by union, and a run's row keeps
 * its highest version. An audit line records that every workflow has answered.
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';
import pTimeout from 'p-timeout';

import type { StoreActivities } from '../../activities/contract.ts';
import { refillAction, restoreAction } from '../../control/audit/audit-chain.ts';
import { keepRun, type RunWrite } from '../../control/runs/stored-decisions.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { messageOf } from '../../core/errors.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { storedRunQuery } from '../../core/temporal/stored-run-query.ts';
import { withOwnSignal } from '../temporal/own-signal.ts';

export interface WorkflowRun {
  readonly workflowId: string;
  readonly runId: string;
}

export interface RefillSource {
  /** The migrations and rollouts that are running, or that have closed since then. */
  openSince(sinceMs: number): Promise<WorkflowRun[]>;
  /** Null if the workflow keeps nothing in the store. */
  lastWrite(run: WorkflowRun): Promise<RunWrite | null>;
}

interface Restore {
  readonly seq: number;
  readonly id: string;
}

/** The pause between two rounds doubles while a workflow does not answer. */
const pauseMs = { least: 10_000, most: 600_000 };

/** Temporal's clock may differ from the store's. */
const overlapMs = 5 * 60_000;

/** A waiting activity fails after this time and is retried, so that it blocks no other activity. */
const recallWaitMs = 3_000;

const queriesAtOnce = 8;
const callMs = 15_000;
const mostLogged = 5;

export class StoreRefill {
  readonly #store: ControlStore;
  readonly #source: RefillSource;
  readonly #inTurn = pLimit(1);
  /** `<restore id>/<run id>` of the workflows that have answered. */
  readonly #answered = new Set<string>();
  /** By restore, the round that began after a workflow had first asked for its run. */
  readonly #awaited = new Map<string, Promise<unknown>>();

  constructor(store: ControlStore, source: RefillSource) {
    this.#store = store;
    this.#source = source;
  }

  /**
   * The same activities, but a new workflow reads its run only after a round. Its request shows
   * that a control worker runs, so only a broken workflow leaves a query of that round unanswered.
   */
  guarding<Activities extends Pick<StoreActivities, 'recallRun'>>(given: Activities): Activities {
    const recallRun: StoreActivities['recallRun'] = async (request) => {
      if (request.onlyHolds !== true && request.withDetails !== true) await this.#untilRound();
      return given.recallRun(request);
    };
    return { ...given, recallRun };
  }

  /** Runs until `signal` is aborted. */
  async keepRefilling(log: Log, signal: AbortSignal): Promise<void> {
    let waitMs = 0;
    while (await delay(waitMs, true, { signal }).catch(() => false)) {
      const problems = await this.round().catch((error: unknown) => [messageOf(error)]);
      for (const problem of signal.aborted ? [] : problems.slice(0, mostLogged))
        log(`the control store may lack decisions since its last restore: ${problem}`, {}, 'warn');
      const longerMs = problems.length === 0 ? 0 : Math.min(2 * waitMs, pauseMs.most);
      waitMs = Math.max(longerMs, pauseMs.least);
    }
  }

  /**
   * Asks the workflows that have not answered since the last restore.
   * @returns a sentence for each workflow that has still not answered
   */
  round(): Promise<string[]> {
    return this.#inTurn(async () => {
      const restore = await this.#unrefilled();
      if (restore === null) return [];
      const runs = await this.#source.openSince(await this.#backupMs(restore));
      const taken = await pLimit(queriesAtOnce).map(runs, (run) => this.#take(restore, run));
      const problems = taken.filter((problem) => problem !== null);
      if (problems.length > 0) return problems;
      const reason = `every workflow has stored its run again after the restore in line ${restore.seq}`;
      const line = { by: 'quorumshift', action: refillAction, subject: 'store', reason };
      await this.#store.audit.append({ id: `${restore.id}/refill`, ...line, digests: [] });
      return [];
    });
  }

  async #untilRound(): Promise<void> {
    const restore = await this.#unrefilled();
    if (restore === null) return;
    const round = this.#awaited.get(restore.id) ?? this.round();
    this.#awaited.set(restore.id, round);
    round.catch(() => this.#awaited.delete(restore.id));
    const message = 'the restored control store is still being refilled from Temporal';
    await pTimeout(round, { milliseconds: recallWaitMs, message });
  }

  /** @returns why the workflow's run was not stored; null if it was */
  async #take(restore: Restore, run: WorkflowRun): Promise<string | null> {
    const key = `${restore.id}/${run.runId}`;
    if (this.#answered.has(key)) return null;
    try {
      const write = await this.#source.lastWrite(run);
      if (write !== null) await keepRun(this.#store, write);
      this.#answered.add(key);
      return null;
    } catch (error) {
      return `${run.workflowId}: ${messageOf(error)}`;
    }
  }

  /** The last restore, unless the store has been refilled since. */
  async #unrefilled(): Promise<Restore | null> {
    const actions = [restoreAction, refillAction];
    const lines = await this.#store.audit.latest({ subject: 'store', actions });
    const restore = lines.findLast(({ action }) => action === restoreAction);
    return restore && lines.every(({ id }) => id !== `${restore.id}/refill`) ? restore : null;
  }

  /** A time at which the store was whole. The backup itself may be of a store that was restored. */
  async #backupMs({ seq }: Restore): Promise<number> {
    const before = await this.#store.audit.page({ after: seq, newestFirst: true, limit: 100 });
    const last = before.find(
      ({ subject, action }) => subject !== 'store' || action === refillAction,
    );
    return last === undefined ? 0 : Date.parse(last.at) - overlapMs;
  }
}

export function temporalSource(client: Client, signal: AbortSignal): RefillSource {
  const inTime = <Answer>(call: () => Promise<Answer>): Promise<Answer> =>
    withOwnSignal(signal, (own) =>
      client.withAbortSignal(own, () => client.withDeadline(Date.now() + callMs, call)),
    );
  const list = async (sinceMs: number): Promise<WorkflowRun[]> => {
    // A workflow of an earlier release stores its run when it is handed over.
    const ofRuns = `TaskQueue = '${controlTaskQueue}' AND WorkflowType IN ('migrateReplica', 'migrateCluster', 'migrateFleet')`;
    const closed = `ExecutionStatus != 'ContinuedAsNew' AND CloseTime > '${new Date(sinceMs).toISOString()}'`;
    const query = `${ofRuns} AND (ExecutionStatus = 'Running' OR (${closed}))`;
    const runs: WorkflowRun[] = [];
    for await (const { workflowId, runId } of client.workflow.list({ query }))
      runs.push({ workflowId, runId });
    return runs;
  };
  return {
    openSince: (sinceMs) => inTime(() => list(sinceMs)),
    lastWrite: ({ workflowId, runId }) =>
      inTime(() => client.workflow.getHandle(workflowId, runId).query(storedRunQuery)),
  };
}
