/**
 * Hands the open runs and the schedules of earlier generations over to today's code (OPS-24).
 *
 * The handover polls their task queues, and answers each run's task itself (answer-task.ts). A run
 * that has no task gets a signal, which causes a task. The handover keeps no state. A run is either
 * still open on its queue or handed over, so any number of workers may do this, and each may be
 * killed at any time.
 *
 * Parts go before their parents, whose tasks are held until then. A part can take minutes, because
 * Temporal delays a task that has failed repeatedly. So a round waits only briefly for each run,
 * and leaves the late runs and their own parents to the next round.
 *
 * The handover continues for as long as the worker runs, because the previous release's commands
 * still start their runs on the previous queue.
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
import { describeOpen, openRunOf, openRuns, type DescribedRun, type OpenRun } from './open-runs.ts';
import { rankOf, ranks } from './successor.ts';

/**
 * The longest pause between two rounds. A worker of an earlier release may be running, and take the
 * first task of a new run.
 */
const roundMs = 10_000;

/** The polls of each queue, which also limit the tasks that are answered at once. */
const polls = 4;
const runsAtOnce = 16;

/** How long a round waits for a run's task, and the pause after a round that has left runs. */
const lookMs = 1_000;

/** A run that takes longer is reported. The task of a killed worker expires after 10 s. */
const patienceMs = 60_000;

/** A problem that lasts is logged again after this time. */
const remindMs = 10 * 60_000;

interface Round {
  /** How many runs the round has handed over. */
  readonly count: number;
  /** The runs that are still open, apart from those that cannot be continued. */
  readonly left: readonly OpenRun[];
}

export class Handover {
  readonly #route: Route;
  readonly #log: Log;
  readonly #signal: AbortSignal;
  /** Emits `task` for a task that must wait, and a workflow's id once its task is answered. */
  readonly #events = new EventEmitter().setMaxListeners(0);
  /** The tasks of parents whose parts may not be handed over yet, by workflow id. */
  readonly #waiting = new Map<string, Task>();
  /** The ids of the runs that cannot be continued. */
  readonly #stranded = new Set<string>();
  /** The workflows that the present round has listed, and whose turn has come. */
  readonly #due = new Set<string>();
  /** When each problem was logged. */
  readonly #problems = new Map<string, number>();

  constructor(route: Route, { log, signal }: { readonly log: Log; readonly signal: AbortSignal }) {
    this.#route = route;
    this.#log = log;
    this.#signal = signal;
    // Each poll and each run that is waited for listens to the signal.
    setMaxListeners(0, signal);
  }

  /** Takes tasks until the signal is aborted. */
  async poll(): Promise<void> {
    const { client, identity, from } = this.#route;
    const { namespace } = client.options;
    const onError = (error: unknown): void => this.#warn(messageOf(error));
    const pollOf = (name: string) => async (): Promise<void> => {
      const asked = { namespace, identity, taskQueue: { name } };
      const task = await client.workflowService.pollWorkflowTaskQueue(asked);
      if (task.taskToken.length > 0) await this.#take(task).catch(onError);
    };
    const all = from.flatMap((name) => Array.from({ length: polls }, () => pollOf(name)));
    await Promise.all(
      all.map((poll) => keepPolling(client, { signal: this.#signal, onError }, poll)),
    );
  }

  /**
   * Repeats the rounds until the signal is aborted.
   * @param onSettled called whenever no run is left, or none can be expected soon
   */
  async keepUp(onSettled: () => void): Promise<void> {
    let [hasMoved, settledMs] = [false, performance.now()];
    while (!this.#signal.aborted) {
      try {
        const { count, left } = await this.#round();
        hasMoved &&= count === 0;
        if (!hasMoved && left.every(({ type }) => type !== 'watchSchedule')) {
          await this.#moveSchedules();
          hasMoved = true;
        }
        const isLate = left.length > 0 && performance.now() > settledMs + patienceMs;
        if (isLate) this.#warn(lateText(left));
        if (isLate || left.length === 0) onSettled();
        if (left.length > 0 || this.#waiting.size === 0)
          await this.#until('task', left.length > 0 ? lookMs : roundMs);
        if (left.length === 0) settledMs = performance.now();
      } catch (error) {
        this.#warn(messageOf(error));
        hasMoved = false;
        onSettled();
        await delay(roundMs, null, { signal: this.#signal }).catch(() => {});
      }
    }
  }

  /** Hands over the runs that are open now, and the schedules. @throws if a run takes too long */
  async finish(): Promise<void> {
    const untilMs = performance.now() + patienceMs;
    for (let { left } = await this.#round(); left.length > 0; { left } = await this.#round()) {
      if (performance.now() > untilMs) throw new Error(lateText(left));
      await this.#until('task', lookMs);
    }
    await this.#moveSchedules();
  }

  async #round(): Promise<Round> {
    const runs = await this.#abortable(() => this.#openRuns());
    const left: OpenRun[] = [];
    let count = 0;
    const see = async (run: OpenRun): Promise<void> => {
      const fate = await this.#see(run).catch((error: unknown) => {
        this.#warn(`${run.workflowId}: ${messageOf(error)}`);
        return 'left';
      });
      if (fate === 'left') left.push(run);
      if (fate === 'moved') count += 1;
    };
    for (let rank = 0; rank < ranks; rank += 1) {
      const delayed = new Set(left.map(({ parent }) => parent));
      const isDelayed = ({ names }: OpenRun): boolean => names.some((name) => delayed.has(name));
      const some = runs.filter(({ type }) => rankOf(type) === rank);
      const due = some.filter((run) => !isDelayed(run));
      left.push(...some.filter(isDelayed));
      for (const { workflowId } of due) this.#due.add(workflowId);
      await this.#limit.map(due, see);
    }
    this.#due.clear();
    return { count, left };
  }

  /**
   * Lists the open runs, and adds those with a held task, because Temporal's list may lag behind a
   * run whose task has arrived.
   */
  async #openRuns(): Promise<OpenRun[]> {
    const { client, from } = this.#route;
    const held = [...this.#waiting];
    const runs = await openRuns(client, from);
    const listed = new Set(runs.map(({ workflowId }) => workflowId));
    for (const [workflowId, task] of held.filter(([id]) => !listed.has(id))) {
      const open = await describeOpen(client, workflowId, from);
      if (open !== null) runs.push(openRunOf(open.info));
      else if (this.#waiting.get(workflowId) === task) this.#waiting.delete(workflowId);
    }
    return runs;
  }

  readonly #limit = pLimit(runsAtOnce);

  /** Moves the schedules. A schedule that has a watcher was already moved with that watcher. */
  async #moveSchedules(): Promise<void> {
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
    this.#waiting.set(workflowId, task);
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

  /** Tries once to hand the run over. Returns `absent` if there was nothing to do. */
  async #see({ workflowId }: OpenRun): Promise<'absent' | 'moved' | 'left'> {
    const { client, from } = this.#route;
    const look = async (): Promise<DescribedRun | null> => {
      const open = await this.#abortable(() => describeOpen(client, workflowId, from));
      return this.#stranded.has(open?.info.execution?.runId ?? '') ? null : open;
    };
    const held = this.#waiting.get(workflowId);
    this.#waiting.delete(workflowId);
    // The held task's time-out may be minutes by now, and the server ignores the answer if the task
    // has expired.
    if (held !== undefined) await this.#answer(held);
    const open = await look();
    if (open === null) return held === undefined ? 'absent' : 'moved';
    const answered = this.#until(`run ${workflowId}`, lookMs);
    if (!open.hasTask) await this.#abortable(() => this.#causeTask(open.info.execution ?? {}));
    await answered;
    return (await look()) === null ? 'moved' : 'left';
  }

  async #causeTask(execution: NonNullable<Task['workflowExecution']>): Promise<void> {
    const { client, identity } = this.#route;
    const { namespace } = client.options;
    try {
      // Without this reset, the task would first wait for the worker that ran the last task.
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

  #warn(problem: string): void {
    const nowMs = performance.now();
    for (const [text, atMs] of this.#problems)
      if (nowMs > atMs + remindMs) this.#problems.delete(text);
    if (this.#signal.aborted || this.#problems.has(problem)) return;
    this.#problems.set(problem, nowMs);
    this.#log(`runs of earlier releases are not being handed over: ${problem}`, {}, 'warn');
  }
}

/**
 * Builds the message about late runs. It names the first run, which is a part and so delays some of
 * the other runs.
 */
function lateText([first]: readonly OpenRun[]): string {
  return `${first?.workflowId} gets no workflow task, which Temporal delays by up to ten minutes after failures`;
}
