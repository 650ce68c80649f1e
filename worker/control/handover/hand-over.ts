/**
 * Hands the open runs and the schedules of earlier generations over to today's code (OPS-24).
 *
 * It polls their task queues, and answers each run's task itself (answer-task.ts). A run that has
 * no task gets a signal, which causes one. It keeps no state: a run is either still open on its
 * queue or handed over, so any number of workers may do this, and each may be killed at any time.
 *
 * It continues for as long as the worker runs, because the previous release's commands still start
 * their runs on the previous queue.
 */
import { randomUUID } from 'node:crypto';
import { EventEmitter, once, setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import pLimit from 'p-limit';

import { messageOf } from '../../../core/errors.ts';
import type { Log } from '../../../core/log.ts';
import { hasStatus } from '../../temporal/grpc-status.ts';
import { keepPolling } from '../../temporal/keep-polling.ts';
import { withOwnSignal } from '../../temporal/own-signal.ts';
import { moveSchedule, schedulesOf } from '../move-schedules.ts';
import { answerTask, refuseQuery, type Route, type Task } from './answer-task.ts';
import { describeOpen, openRuns, type OpenRun } from './open-runs.ts';
import { rankOf, ranks } from './successor.ts';

/** A worker of an earlier release may be running, and take the first task of a new run. */
const roundMs = 10_000;

/** The polls of each queue, which also limit the tasks that are answered at once. */
const polls = 4;
const runsAtOnce = 16;

/** A run is described again after this time, because another worker may have answered its task. */
const lookMs = 1_000;

/** A task expires after 10 s, and is then issued again. */
const usableMs = 8_000;

/** A run that takes longer is tried again in the next round, and so are its parents. */
const patienceMs = 60_000;

export class Handover {
  readonly #route: Route;
  readonly #log: Log;
  readonly #signal: AbortSignal;
  /** Emits `task` for a task that must wait, and a workflow's id once its task is answered. */
  readonly #events = new EventEmitter().setMaxListeners(0);
  /** The tasks of parents whose parts may not be handed over yet, by workflow id. */
  readonly #waiting = new Map<string, { readonly task: Task; readonly sinceMs: number }>();
  /** The ids of the runs that cannot be continued. */
  readonly #stranded = new Set<string>();
  /** The workflows that the present round has listed, and whose turn has come. */
  #due = new Set<string>();
  #problem = '';

  constructor(route: Route, { log, signal }: { readonly log: Log; readonly signal: AbortSignal }) {
    this.#route = route;
    this.#log = log;
    this.#signal = signal;
    // Each poll and each run that is waited for listens to it.
    setMaxListeners(0, signal);
  }

  /** Takes tasks until the signal is aborted. */
  async poll(): Promise<void> {
    const { client, identity, from } = this.#route;
    const { namespace } = client.options;
    const pollOf = (name: string) => async (): Promise<void> => {
      const asked = { namespace, identity, taskQueue: { name } };
      const task = await client.workflowService.pollWorkflowTaskQueue(asked);
      if (task.taskToken.length > 0) await this.#take(task).catch((error) => this.#warn(error));
    };
    const all = from.flatMap((name) => Array.from({ length: polls }, () => pollOf(name)));
    await Promise.all(all.map((poll) => keepPolling(client, this.#signal, poll)));
  }

  /** Repeats the rounds until the signal is aborted. @param onRound called after each attempt */
  async keepUp(onRound: () => void): Promise<void> {
    for (let hasMoved = false; !this.#signal.aborted;) {
      try {
        const count = await this.round();
        if (count > 0 || !hasMoved) await this.moveSchedules();
        hasMoved = true;
        this.#problem = '';
        onRound();
        if (this.#waiting.size === 0) await this.#until('task', roundMs);
      } catch (error) {
        this.#warn(error);
        hasMoved = false;
        onRound();
        await delay(roundMs, null, { signal: this.#signal }).catch(() => {});
      }
    }
  }

  /** Hands over the runs that are open now. @returns their number */
  async round(): Promise<number> {
    const { client, from } = this.#route;
    // The list may lag behind a run whose task has arrived.
    const held = [...this.#waiting].map(([workflowId, { task }]) => {
      return { workflowId, type: task.workflowType?.name ?? '' };
    });
    const listed = await this.#abortable(() => openRuns(client, from));
    const runs = [...new Map([...held, ...listed].map((one) => [one.workflowId, one])).values()];
    let count = 0;
    try {
      for (let rank = 0; rank < ranks; rank += 1) {
        const some = runs.filter(({ type }) => rankOf(type) === rank);
        for (const { workflowId } of some) this.#due.add(workflowId);
        const ends = await Promise.allSettled(some.map((one) => this.#limit(() => this.#see(one))));
        const failed = ends.find((end) => end.status === 'rejected');
        if (failed !== undefined) throw failed.reason;
        count += ends.filter((end) => end.status === 'fulfilled' && end.value).length;
      }
    } finally {
      this.#due = new Set();
    }
    return count;
  }

  readonly #limit = pLimit(runsAtOnce);

  /** A schedule's watcher has moved it already, unless it has none. */
  async moveSchedules(): Promise<void> {
    await this.#abortable(async () => {
      for (const name of await schedulesOf(this.#route.client))
        await moveSchedule(this.#route, name);
    });
  }

  async #take(task: Task): Promise<void> {
    if (task.query) return refuseQuery(this.#route, task);
    const { workflowId, runId } = task.workflowExecution ?? {};
    if (!workflowId || this.#stranded.has(runId ?? '')) return;
    if (rankOf(task.workflowType?.name ?? '') === 0 || this.#due.has(workflowId))
      return this.#answer(task);
    this.#waiting.set(workflowId, { task, sinceMs: performance.now() });
    this.#events.emit('task');
  }

  async #answer(task: Task): Promise<void> {
    const { workflowId: id, runId } = task.workflowExecution ?? {};
    const successor = await answerTask(this.#route, task);
    if (successor?.is === 'stranded') {
      this.#stranded.add(runId ?? '');
      this.#log(`${id} cannot continue, because ${successor.reason}`, {}, 'error');
    } else if (successor?.is === 'refused')
      this.#log(`${id} was refused, because its command is too old`, {}, 'warn');
    else if (successor !== null && task.workflowType?.name?.startsWith('migrate'))
      this.#log(`${id} was handed over from an earlier release`);
    if (successor !== null) this.#events.emit(`run ${id}`);
  }

  /** Waits until the run has left its queue. @returns whether it was still there */
  async #see({ workflowId }: OpenRun): Promise<boolean> {
    const { client, from } = this.#route;
    const untilMs = performance.now() + patienceMs;
    for (let looks = 0; ; looks += 1) {
      const held = this.#waiting.get(workflowId);
      this.#waiting.delete(workflowId);
      if (held && performance.now() < held.sinceMs + usableMs) await this.#answer(held.task);
      const open = await this.#abortable(() => describeOpen(client, workflowId, from));
      if (open === null || this.#stranded.has(open.info.execution?.runId ?? '')) return looks > 0;
      if (performance.now() > untilMs) throw new Error(`${workflowId} gets no workflow task`);
      const answered = this.#until(`run ${workflowId}`, lookMs);
      if (!open.hasTask) await this.#abortable(() => this.#causeTask(open.info.execution ?? {}));
      await answered;
    }
  }

  async #causeTask(execution: NonNullable<Task['workflowExecution']>): Promise<void> {
    const { client, identity } = this.#route;
    const { namespace } = client.options;
    try {
      // The task would first wait for the worker that ran the last one.
      await client.workflowService.resetStickyTaskQueue({ namespace, execution });
      await client.workflowService.signalWorkflowExecution({
        namespace,
        identity,
        workflowExecution: execution,
        signalName: 'handOver',
        requestId: randomUUID(),
      });
    } catch (error) {
      if (!hasStatus(error, status.NOT_FOUND)) throw error;
    }
  }

  async #until(event: string, withinMs: number): Promise<void> {
    await withOwnSignal(this.#signal, async (stopped) => {
      const over = new AbortController();
      const timer = setTimeout(() => over.abort(), withinMs);
      stopped.addEventListener('abort', () => over.abort());
      await once(this.#events, event, over).finally(() => clearTimeout(timer));
    }).catch(() => {});
  }

  #abortable<Result>(work: () => Promise<Result>): Promise<Result> {
    return withOwnSignal(this.#signal, (own) => this.#route.client.withAbortSignal(own, work));
  }

  #warn(error: unknown): void {
    const problem = messageOf(error);
    if (this.#signal.aborted || problem === this.#problem) return;
    this.#problem = problem;
    this.#log(`runs of earlier releases are not being handed over: ${problem}`, {}, 'warn');
  }
}
