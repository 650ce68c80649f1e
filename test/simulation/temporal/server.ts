/** Temporal's server, as workflows and operators see it: runs by id, and their messages. */
import {
  ChildWorkflowFailure,
  TerminatedFailure,
  WorkflowExecutionAlreadyStartedError,
} from '@temporalio/common';

import * as workflows from '../../../workflows/index.ts';
import type { MemberOrder } from '../../../workflows/messages.ts';
import { OutputModel } from '../output-model.ts';
import type { World } from '../world.ts';
import { ActivityQueues } from './activity-queues.ts';
import {
  overTheWire,
  WorkflowRun,
  type Closing,
  type Message,
  type ServerOfRun,
  type StartOptions,
} from './workflow-run.ts';

type Workflow = (...args: unknown[]) => Promise<unknown>;

type Ended = { readonly outcome?: string };

const answering =
  /^(resume|continuePart|rollback|cancelRollback|skip|complete|approve|amend|accept|allow)/;

export class Server implements ServerOfRun {
  readonly world: World;
  readonly activities: ActivityQueues;
  readonly outputs: OutputModel = new OutputModel(this);
  /** How long a message between workflows takes. */
  latencyMs: () => number;
  /** Called for each start, but not when a run continues as new. */
  onStart: (options: StartOptions) => void = () => {};
  /** Called when a signal is sent. */
  onSignal: (workflowId: string, message: Message) => void = () => {};
  onUpdate: (workflowId: string, message: Message) => void = () => {};
  /** No workflow code runs until this time. */
  workerDownUntilMs = 0;
  /** How long after the worker's return a workflow gets its first task. */
  wakesAfterMs: (workflowId: string) => number = () => 0;
  /** Counts the starts of runs. */
  starts = 0;
  /** By workflow, how often it has ended by itself, other than by an abandon. */
  readonly ends = new Map<string, number>();
  /** When the last member's migration was started. */
  memberStartMs = -Infinity;
  /** When a rollout last ordered a member to finalize. */
  finalizeOrderMs = -Infinity;
  /** The times of the requests with which an operator answers a wait. */
  readonly answeredMs: number[] = [];
  /** When an operator last resumed a member, of which its rollout only hears by a report. */
  memberResumedMs = -Infinity;
  /** When a run last began, or was paused, stopped or resumed. */
  heldMs = 0;
  /** Signals and starts that are on their way. */
  inFlight = 0;
  readonly #memos = new Map<string, StartOptions['memo']>();
  /** The newest run of each workflow id. */
  readonly #runs = new Map<string, WorkflowRun>();
  #ids = 0;

  constructor(world: World) {
    this.world = world;
    this.activities = new ActivityQueues(world);
    this.latencyMs = () => (world.oneIn(20) ? world.between(100, 8_000) : world.between(1, 30));
  }

  get hasWorker(): boolean {
    return this.world.nowMs >= this.workerDownUntilMs;
  }

  untilWorkerMs(workflowId: string): number {
    if (this.workerDownUntilMs === 0) return 0;
    return Math.max(0, this.workerDownUntilMs + this.wakesAfterMs(workflowId) - this.world.nowMs);
  }

  newId(): string {
    this.#ids += 1;
    return `00000000-0000-4000-8000-${String(this.#ids).padStart(12, '0')}`;
  }

  /** The newest run, also if it is closed. */
  runOf(workflowId: string): WorkflowRun | undefined {
    return this.#runs.get(workflowId);
  }

  memoOf(workflowId: string): StartOptions['memo'] {
    return this.#memos.get(workflowId);
  }

  runningIds(): string[] {
    return [...this.#runs.keys()].filter((workflowId) => this.isRunning(workflowId));
  }

  /** Waits for the travel time of one message. */
  async travel(delayMs = this.latencyMs()): Promise<void> {
    this.inFlight += 1;
    await this.world.sleep(delayMs);
    this.inFlight -= 1;
  }

  isRunning(workflowId: string): boolean {
    return this.runOf(workflowId)?.closing === null;
  }

  /**
   * @returns how its last run closes
   * @throws `WorkflowExecutionAlreadyStartedError`
   */
  start(options: StartOptions): Promise<Closing> {
    const { workflowId, type, workflowIdReusePolicy: policy } = options;
    const before = this.runOf(workflowId)?.closing;
    const isRefused =
      before === null ||
      (before !== undefined && policy === 'REJECT_DUPLICATE') ||
      (before?.as === 'completed' && policy === 'ALLOW_DUPLICATE_FAILED_ONLY');
    if (isRefused) throw new WorkflowExecutionAlreadyStartedError('it exists', workflowId, type);
    this.#memos.set(workflowId, options.memo);
    if (type.startsWith('migrate')) this.starts += 1;
    if (type.startsWith('migrate')) this.heldMs = this.world.nowMs;
    if (type === 'migrateReplica') this.memberStartMs = this.world.nowMs;
    this.onStart(options);
    return new Promise((onEnd) => this.#begin(options, { firstRunId: null, onEnd }));
  }

  async startChild(options: StartOptions): Promise<{ result(): Promise<unknown> }> {
    const sent = overTheWire(options);
    await this.travel();
    const closed = this.start(sent);
    return {
      result: async () => {
        const closing = await closed;
        await this.travel();
        if (closing.as === 'completed') return closing.result;
        const cause = closing.as === 'failed' ? closing.error : new TerminatedFailure('terminated');
        const { workflowId, type } = options;
        throw new ChildWorkflowFailure('default', { workflowId }, type, undefined, cause);
      },
    };
  }

  /** @throws if no workflow runs under the id when the signal arrives */
  async signal(workflowId: string, message: Message): Promise<void> {
    const sent = overTheWire(message);
    this.onSignal(workflowId, sent);
    if (sent.name === 'memberOrder' && (sent.given as MemberOrder).order === 'complete')
      this.finalizeOrderMs = this.world.nowMs;
    await this.travel();
    await this.update(workflowId, sent);
    await this.travel();
  }

  /** @throws what the validator throws, and if no workflow runs under the id */
  update(workflowId: string, message: Message): Promise<unknown> {
    this.onUpdate(workflowId, message);
    return new Promise((resolve, reject) => {
      this.world.after(0, () => {
        const run = this.runOf(workflowId);
        if (run?.closing !== null) return reject(new Error(`${workflowId} is not running`));
        // A parent passes a request on as an order, which may arrive much later.
        const { order = message.name } = (message.given ?? {}) as { order?: unknown };
        if (/^(pause|stop|resume|keptHold)$/.test(String(order))) this.heldMs = this.world.nowMs;
        if (answering.test(String(order))) this.answeredMs.push(this.world.nowMs);
        if (message.name === 'resume' && workflowId.startsWith('replica/'))
          this.memberResumedMs = this.world.nowMs;
        run.untaken.add(reject);
        return run.activateNow(() => {
          run.untaken.delete(reject);
          try {
            const answer = run.receive(overTheWire(message));
            this.outputs.noteAnswer(run, message, answer);
            resolve(answer);
          } catch (error) {
            this.outputs.noteRefusal(run, error);
            reject(error);
          }
        }, true);
      });
    });
  }

  terminate(workflowId: string): void {
    this.runOf(workflowId)?.close({ as: 'terminated' });
  }

  /** Loses all runs, as a server does that comes back with an empty database. */
  loseAll(): void {
    for (const workflowId of this.runningIds()) this.terminate(workflowId);
    this.#runs.clear();
    this.#memos.clear();
  }

  /** Suggests a continue-as-new, as the server does when a history has grown long. */
  suggestContinueAsNew(workflowId: string): void {
    const run = this.runOf(workflowId);
    run?.activate(0, () => (run.info.continueAsNewSuggested = true));
  }

  #begin(
    options: StartOptions,
    { firstRunId, onEnd }: { firstRunId: string | null; onEnd: (closing: Closing) => void },
  ): void {
    const { workflowId, type, args } = options;
    const runId = this.newId();
    const firstExecutionRunId = firstRunId ?? runId;
    const info = { workflowId, runId, firstExecutionRunId, continueAsNewSuggested: false };
    const onClose = (closing: Closing) => {
      const { outcome } = (closing.as === 'completed' ? (closing.result ?? {}) : {}) as Ended;
      if (outcome !== undefined && outcome !== 'abandoned')
        this.ends.set(workflowId, (this.ends.get(workflowId) ?? 0) + 1);
      if (closing.as !== 'continued') return onEnd(closing);
      this.world.reached.add('continue-as-new');
      this.#begin({ ...options, args: closing.args }, { firstRunId: firstExecutionRunId, onEnd });
    };
    const run = new WorkflowRun({
      server: this,
      type,
      info: { ...options.info, ...info },
      onClose,
    });
    this.#runs.set(workflowId, run);
    const workflow = (workflows as Record<string, unknown>)[type] as Workflow;
    const sent = overTheWire(args);
    run.received.push(...overTheWire(args));
    run.start(() => workflow(...sent));
  }
}
