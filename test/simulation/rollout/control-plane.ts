/** The control worker's real activities, with maps for SQLite and the simulated server's client. */
import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';
import { defaultPayloadConverter, WorkflowNotFoundError, type Payload } from '@temporalio/common';

import type { AuditEntry, ClusterResult, Notice } from '../../../activities/contract.ts';
import { createGateActivities } from '../../../activities/control/gate-activities.ts';
import { createSignalActivities } from '../../../activities/control/send-signals.ts';
import { createStoreActivities } from '../../../activities/control/store-activities.ts';
import type { AuditPageRequest } from '../../../control/audit/audit-table.ts';
import type { RunDecision } from '../../../control/runs/decision-table.ts';
import type { KeptVersion, RunName } from '../../../control/runs/kept-run-table.ts';
import type { ControlStore } from '../../../control/store/control-store.ts';
import { unknownAnswer, type GateAnswer, type GateRequest } from '../../../core/gates/gates.ts';
import { storeTaskQueue } from '../../../core/ids.ts';
import type { Freeze } from '../../../core/migration/freezes.ts';
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import type { FinalReport } from '../../../schemas/http/report.ts';
import { NotificationModel } from '../notification-model.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import { runTask, type Activities } from './agents.ts';

interface SignalRequest {
  readonly requestId: string;
  readonly workflowExecution: { readonly workflowId: string };
  readonly signalName: string;
  readonly input: { readonly payloads: readonly [Payload] };
}

export class ControlPlane {
  storeDownUntilMs = 0;
  /** Until this time, half of the attempts lose their answer after their work, and are repeated. */
  losesAnswersUntilMs = 0;
  readonly notifications: Notice[] = [];
  /** The store confirms a notification only after this callback has finished. */
  afterNotification?: () => Promise<void>;
  readonly model: NotificationModel;
  readonly results = new Map<string, ClusterResult>();
  /** The description that the server returns for any schedule. */
  readonly schedule = {
    info: { nextActionTimes: [], numActionsMissedCatchupWindow: 0, createdAt: new Date(0) },
    state: { paused: false },
    raw: {},
  };
  /** By the id of each entry. */
  readonly auditLog = new Map<string, AuditEntry & { seq: number; at: string }>();
  /** By the id of the run and that of the decision. */
  readonly decisions = new Map<string, RunDecision & { isQueued: boolean }>();
  readonly keptRuns = new Map<string, KeptVersion>();
  /** The freezes that have not been lifted, by id. */
  readonly freezes = new Map<string, Freeze>();
  /** The newest report of each subject. */
  readonly reports = new Map<string, FinalReport>();
  /** Stands in for the team's systems. A gate that is absent here is not defined. */
  readonly gates = new Map<string, (asked: GateRequest) => GateAnswer | Promise<GateAnswer>>();
  readonly store: ControlStore;
  onAudit: (entry: AuditEntry) => void = () => {};
  readonly #server: Server;
  /** The server recognizes a repeated signal only within one run. */
  readonly #signalled = new Set<string>();

  constructor(server: Server, rollouts: readonly ClusterRollout[]) {
    this.#server = server;
    this.model = new NotificationModel(server);
    const client = this.#client();
    this.store = storeOf(rollouts, this);
    const context = { store: this.store, client, notifies: true };
    const gates = createGateActivities(this.store, {
      needsFleet: () => false,
      kindOf: (name) => (this.gates.has(name) ? 'query' : null),
      ask: async (asked) => this.gates.get(asked.gate)?.(asked) ?? unknownAnswer('not defined'),
    });
    const store: Activities = { ...createStoreActivities(context), ...gates };
    const signals: Activities = { ...createSignalActivities(client) };
    const { pollers } = server.activities;
    pollers.set(storeTaskQueue, (task) => {
      const isDown = server.world.nowMs < this.storeDownUntilMs || !server.hasWorker;
      this.model.noteAttempt(task, isDown);
      return isDown ? null : this.#work(store, task);
    });
    // An activity without a queue goes to that of its workflow.
    pollers.set('', (task) => (server.hasWorker ? this.#work(signals, task) : null));
  }

  /** Empties the store, as a restore from a backup that is older than the rollout does. */
  empty(): void {
    for (const table of [this.auditLog, this.decisions, this.keptRuns, this.results]) table.clear();
  }

  #work(activities: Activities, task: ActivityTask): Promise<unknown> {
    const { world } = this.#server;
    if (world.nowMs < this.losesAnswersUntilMs && world.oneIn(2)) task.loseContact();
    return runTask(activities, task);
  }

  #client(): Client {
    const server = this.#server;
    const describe = async (workflowId: string) => {
      await server.world.sleep(server.world.between(1, 30));
      if (server.runOf(workflowId) === undefined) {
        throw new WorkflowNotFoundError('not found', workflowId, undefined);
      }
      const name = server.isRunning(workflowId) ? 'RUNNING' : 'COMPLETED';
      return { status: { name }, memo: server.memoOf(workflowId) };
    };
    const client: unknown = {
      options: { namespace: 'default', identity: 'control' },
      withDeadline: (_atMs: number, work: () => unknown) => work(),
      workflow: { getHandle: (workflowId: string) => ({ describe: () => describe(workflowId) }) },
      schedule: { getHandle: () => ({ describe: async () => this.schedule }) },
      workflowService: { signalWorkflowExecution: (sent: SignalRequest) => this.#signal(sent) },
    };
    return client as Client;
  }

  /** A signal arrives within the activity's deadline, or not at all. */
  async #signal(request: SignalRequest): Promise<void> {
    const server = this.#server;
    const { workflowId } = request.workflowExecution;
    const delayMs = server.latencyMs();
    await server.travel(Math.min(delayMs, 3_000));
    if (delayMs > 6_000) throw grpcError(status.DEADLINE_EXCEEDED);
    const key = `${server.runOf(workflowId)?.info.runId}/${request.requestId}`;
    if (this.#signalled.has(key)) return;
    const given = defaultPayloadConverter.fromPayload(request.input.payloads[0]);
    await server.update(workflowId, { name: request.signalName, given }).catch(() => {
      throw grpcError(status.NOT_FOUND);
    });
    this.#signalled.add(key);
    if (delayMs > 3_000) throw grpcError(status.DEADLINE_EXCEEDED);
  }
}

function keyOf({ runId, decision }: RunDecision): string {
  return `${runId} ${decision.id}`;
}

function grpcError(code: status): Error {
  return Object.assign(new Error(status[code]), { code, details: '', metadata: {} });
}

/** The tables of one snapshot and one rollout. Its pages are short, so that there are several. */
function storeOf(rollouts: readonly ClusterRollout[], control: ControlPlane): ControlStore {
  const { results, auditLog: lines, keptRuns: kept } = control;
  const listed = rollouts.map(({ cluster, members }) => ({
    cluster,
    hosts: members.map(({ host }) => host),
  }));
  const notified = new Set<string>();
  let startedMs: number | null = null;
  const opened = new Map<string, { fleet: string; snapshot: string }>();
  const latest = (subject: string, actions: string[]): AuditEntry[] =>
    [...lines.values()].filter((line) => line.subject === subject && actions.includes(line.action));
  const store: unknown = {
    audit: {
      append: async (entry: AuditEntry) => {
        if (!lines.has(entry.id))
          lines.set(entry.id, {
            ...entry,
            seq: lines.size + 1,
            at: new Date(Date.now()).toISOString(),
          });
        control.onAudit(entry);
      },
      ends: async () => ({ head: { seq: lines.size } }),
      page: async ({ subject, action, after = 0 }: AuditPageRequest) =>
        [...lines.values()]
          .filter((line) => line.action === action && line.seq > after)
          .filter((line) => subject === undefined || `${line.subject}/`.startsWith(`${subject}/`)),
      latest: async ({ subject, actions }: { subject: string; actions: string[] }) =>
        latest(subject, actions),
      unendedMigrations: async () =>
        [...new Set([...lines.values()].map(({ subject }) => subject))].filter(
          (one) =>
            one.startsWith('replica/') && latest(one, ['start', 'end']).at(-1)?.action === 'start',
        ),
      latestOfEach: async ({ subjects, actions }: { subjects: string[]; actions: string[] }) =>
        subjects.map((subject) => latest(subject, actions)),
    },
    notices: {
      put: async (notice: Notice & { id: string }) => {
        if (notified.has(notice.id)) return;
        notified.add(notice.id);
        control.model.check(notice);
        control.notifications.push(notice);
        if (control.afterNotification) await control.afterNotification();
      },
    },
    decisions: {
      add: async (given: readonly RunDecision[], { isQueued = false } = {}) => {
        for (const one of given.filter((each) => !control.decisions.has(keyOf(each))))
          control.decisions.set(keyOf(one), { ...one, isQueued });
      },
      withId: async (id: string) =>
        [...control.decisions.values()].flatMap((one) => (one.runId === id ? one.decision : [])),
      unconverted: async () => [],
      queued: async () => [...control.decisions.values()].filter(({ isQueued }) => isQueued),
      noteDelivered: async (one: RunDecision) =>
        void control.decisions.set(keyOf(one), { ...one, isQueued: false }),
    },
    runs: {
      put: async (given: KeptVersion) => {
        const key = `${given.subject} ${given.id}`;
        if (given.version > (kept.get(key)?.version ?? 0)) kept.set(key, given);
      },
      get: async ({ subject, id }: RunName) => kept.get(`${subject} ${id}`) ?? null,
      subjects: async () => [...kept.values()].map(({ subject }) => subject),
      withId: async (id: string) => [...kept.values()].filter((one) => one.id === id),
    },
    reports: {
      put: async (report: FinalReport) => void control.reports.set(report.subject, report),
      withId: async (id: string) => [...control.reports.values()].filter((one) => one.id === id),
      summaries: async (subject: string) => [control.reports.get(subject) ?? []].flat(),
    },
    freezes: {
      now: async () => Date.now(),
      count: async () => control.freezes.size,
      open: async () =>
        [...control.freezes.values()].filter(({ untilMs }) => Date.now() < (untilMs ?? Infinity)),
    },
    inventories: { current: async () => null, history: async () => [] },
    snapshots: {
      info: async () => rollouts[0],
      first: async () => rollouts,
      page: async ({ from }: { from: number }) => ({
        clusters: listed.slice(from, from + 2),
        next: from + 2 < listed.length ? from + 2 : null,
        total: listed.length,
      }),
      cluster: async ({ cluster, rolloutId }: Pick<ClusterRollout, 'cluster' | 'rolloutId'>) => ({
        ...rollouts.find((one) => one.cluster === cluster),
        rolloutId,
      }),
    },
    rollouts: {
      open: async (given: { fleet: string; rolloutId: string; snapshot: string }) => {
        opened.set(given.rolloutId, given);
        return { fresh: startedMs === null, startedMs: (startedMs ??= Date.now()) };
      },
      pinned: async ({ rolloutId }: ClusterRollout) => opened.get(rolloutId)?.snapshot ?? null,
      fleetsOf: async ({ rolloutId }: ClusterRollout) =>
        [opened.get(rolloutId)?.fleet ?? []].flat(),
      record: async (result: ClusterResult) => void results.set(result.cluster, result),
      results: async ({ clusters }: { clusters: string[] }) =>
        clusters.flatMap((cluster) => results.get(cluster) ?? []),
    },
  };
  return store as ControlStore;
}
