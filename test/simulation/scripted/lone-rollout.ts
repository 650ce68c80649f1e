/**
 * One workflow of the cluster `kv` (test/workflows/situations.ts) on the simulator's clock, without
 * the workflows around it. A test sets what the agents and the store answer, and reads what the
 * workflow sends. Use it for states that a whole fleet reaches only by a race, or after a long run.
 */
import type { Decision, DecisionKind } from '../../../core/decisions/decision.ts';
import { ApplicationFailure, WorkflowExecutionAlreadyStartedError } from '@temporalio/common';

import type { AuditEntry, Notice } from '../../../activities/contract.ts';
import { hostControlTaskQueue, hostTaskQueue, storeTaskQueue } from '../../../core/ids.ts';
import type { ClusterRun } from '../../../workflows/cluster/actions.ts';
import { MemberMigrations } from '../../../workflows/cluster/migrations.ts';
import { clusterRequests, type ClusterLog } from '../../../workflows/cluster/requests.ts';
import type { ClusterState } from '../../../workflows/cluster/state.ts';
import { migrateCluster, rollOut } from '../../../workflows/cluster/workflow.ts';
import type { ClusterStatus, MigrateClusterRequest } from '../../../workflows/messages.ts';
import { AuditLog } from '../../../workflows/shared/audit-log.ts';
import { Outbox } from '../../../workflows/shared/outbox.ts';
import { applyRequest } from '../../../workflows/shared/requests.ts';
import { names, nowMs, raft } from '../../workflows/situations.ts';
import { ActivityQueues } from '../temporal/activity-queues.ts';
import {
  WorkflowRun,
  type Message,
  type ServerOfRun,
  type StartOptions,
} from '../temporal/workflow-run.ts';
import { World } from '../world.ts';

type Fields = Readonly<Record<string, unknown>>;
type Answer = (request: Fields, host: string) => unknown;

/** Ada's decision about the cluster `kv`, unless another subject is given. */
export function recordOf<Kind extends DecisionKind>(
  kind: Kind,
  subject = 'cluster/kv',
): Decision<Kind> {
  return { id: kind, kind, subject, by: 'ada', reason: 'asked', atMs: 1 };
}

export class LoneRollout implements ServerOfRun {
  readonly world = (World.current = new World(1));
  readonly activities = new ActivityQueues(this.world);
  /** The machines whose agents are down, and `store`. */
  readonly silent = new Set<string>();
  /** The running workflows. Any other can be started, but accepts no signal. */
  readonly running = new Set(['fleet/f', 'group/kv']);
  /** By member, how its agent's answer differs from that of a healthy node without a record. */
  readonly seen: Record<string, object> = {};
  readonly calls: { readonly name: string; readonly host: string; readonly request: Fields }[] = [];
  readonly signals: (Message & { readonly to: string })[] = [];
  readonly starts: StartOptions[] = [];
  /** The answer of each activity. Any other activity succeeds without a result. */
  readonly answers: Record<string, Answer> = {
    ping: () => ({ agentId: 'a1' }),
    readMember: (_, host) => ({
      raft: raft(host),
      problem: null,
      binding: null,
      sharesProcessWith: [],
      ...this.seen[host],
    }),
    preflight: () => ({ findings: [], entries: 1, bytes: 1, mode: 'stopped' }),
    recallRun: () => ({
      past: null,
      kept: null,
      decisions: [],
      version: 0,
      difference: null,
      fleet: null,
    }),
    newChallenge: () => 'a challenge',
    verifyAnswer: () => null,
  };
  readonly run = new WorkflowRun({
    server: this,
    info: {
      workflowId: 'cluster/kv',
      runId: 'run',
      firstExecutionRunId: 'run',
      continueAsNewSuggested: false,
    },
    onClose: () => {},
  });
  #ids = 0;

  constructor() {
    this.world.nowMs = nowMs;
    for (const host of names) this.#serve(host, [hostTaskQueue(host), hostControlTaskQueue(host)]);
    this.#serve('store', [storeTaskQueue]);
    this.#serve('worker', ['']);
  }

  /** The orders to members, as `n2 pause`. */
  get orders(): string[] {
    return this.signals
      .filter(({ name }) => name === 'memberOrder')
      .map(
        ({ to, given }) => `${to.replace('replica/kv/', '')} ${String((given as Fields)['order'])}`,
      );
  }

  get reports(): Fields[] {
    return this.signals.flatMap(({ name, given }) =>
      name === 'clusterReport' ? [given as Fields] : [],
    );
  }

  /** The actions in the audit log. */
  get audited(): string {
    return this.requestsOf<AuditEntry>('audit')
      .map(({ action }) => action)
      .join(' ');
  }

  get notified(): string[] {
    return this.requestsOf<Notice>('notify').map(({ text }) => text);
  }

  get status(): ClusterStatus {
    return this.run.query('clusterStatus') as ClusterStatus;
  }

  requestsOf<Request = Fields>(activity: string): Request[] {
    return this.calls.flatMap(({ name, request }) =>
      name === activity ? [request as Request] : [],
    );
  }

  /** Ends an answer with an error, as an agent does. */
  fail(type: string, message: string): never {
    throw ApplicationFailure.nonRetryable(message, type);
  }

  /** Starts the workflow, which keeps using a given state. */
  async start(given: MigrateClusterRequest | ClusterState): Promise<void> {
    if ('members' in given) this.#runMigrations(given);
    this.run.start(() => ('members' in given ? rollOut(given, false) : migrateCluster(given)));
    await this.pass(1_000);
  }

  /** Runs a part of the workflow's code until it returns, and its orders have arrived. */
  async does<Result>(
    state: ClusterState,
    work: (run: ClusterRun) => Result,
  ): Promise<Awaited<Result>> {
    this.#runMigrations(state);
    return await this.inside(() => {
      const migrations = new MemberMigrations(state, new Outbox());
      const log: ClusterLog = new AuditLog(state, (asked) =>
        applyRequest(state, clusterRequests, asked),
      );
      return work({
        state,
        migrations,
        log,
        isReadingWindow: false,
      });
    });
  }

  /** Runs the work in the workflow's context, and lets another second pass after it. */
  async inside<Result>(work: () => Result): Promise<Awaited<Result>> {
    let isOver = false;
    const result = new Promise<Result>((resolve) => {
      this.run.activate(0, () => resolve((async () => work())()));
    });
    void Promise.allSettled([result]).then(() => (isOver = true));
    const limitMs = this.world.nowMs + 60 * 60_000;
    await this.world.run(() => isOver || this.world.nowMs > limitMs);
    if (!isOver) throw new Error('the work does not end');
    await this.pass(1_000);
    return await result;
  }

  /** Sends an update or a signal. @throws if the workflow refuses it */
  async send(name: string, more: object = {}): Promise<void> {
    const given = { operationId: this.newId(), by: 'ada', reason: 'a test', ...more };
    await this.inside(() => this.run.receive({ name, given }));
  }

  async pass(ms: number): Promise<void> {
    let isOver = false;
    this.world.after(ms, () => (isOver = true));
    await this.world.run(() => isOver);
    const { violation } = this.world;
    if (violation !== null) throw new Error(`${violation.check}: ${violation.text}`);
  }

  untilWorkerMs(): number {
    return 0;
  }

  newId(): string {
    return `id-${(this.#ids += 1)}`;
  }

  async signal(to: string, message: Message): Promise<void> {
    await this.world.sleep(10);
    if (!this.running.has(to)) throw new Error(`${to} is not running`);
    this.signals.push({ ...message, to });
  }

  async startChild(options: StartOptions): Promise<{ result(): Promise<unknown> }> {
    const { workflowId, type } = options;
    await this.world.sleep(10);
    if (this.running.has(workflowId))
      throw new WorkflowExecutionAlreadyStartedError('it exists', workflowId, type);
    this.running.add(workflowId);
    this.starts.push(options);
    return { result: () => new Promise(() => {}) };
  }

  #runMigrations({ members }: ClusterState): void {
    for (const { spec, contact, report, foreign } of members) {
      const runs = (foreign ?? report)?.outcome === null && contact.state !== 'lost';
      if (runs) this.running.add(`replica/kv/${spec.member}`);
    }
  }

  #serve(host: string, queues: readonly string[]): void {
    for (const queue of queues) {
      this.activities.pollers.set(queue, ({ name, request }) => {
        if (this.silent.has(host)) return null;
        this.calls.push({ name, host, request: request as Fields });
        return (async () => this.answers[name]?.(request as Fields, host))();
      });
    }
  }
}
