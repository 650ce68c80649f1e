/**
 * What all clients have in common: they find a workflow by its id, query it and send it requests.
 * Each call has a time limit, after which it reports that nobody answers.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import {
  Connection,
  WorkflowExecutionAlreadyStartedError,
  WorkflowFailedError,
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
  WorkflowUpdateRPCTimeoutOrCancelledError,
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowHandle,
} from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';

import { describeWorkflow, isUndecodable } from '../../activities/control/describe-workflow.ts';
import { OrderSigner, type Decided } from '../../control/signing/order-signer.ts';
import { fail, isErrorCode, QuorumshiftError } from '../../core/errors.ts';
import { earlierTaskQueues } from '../../core/ids.ts';
import type { WithFreezes } from '../../core/migration/freezes.ts';
import { isExplicit, type Override } from '../../core/migration/overrides.ts';
import type { Signed, SignedOrders } from '../../core/signed-orders.ts';
import type { Situation } from '../../core/situation/situation.ts';
import { runState, type RunState } from '../../core/temporal/run-state.ts';
import type { Interruption } from '../../core/view/interruption.ts';
import type { Unanswered } from '../../core/view/run-view.ts';
import { devKeyDir } from '../../worker/dev/dev-discovery.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { ownIdentity } from '../own-identity.ts';
import { idIn, type CallOptions, type RunSubject } from '../run-names.ts';
import { explained } from './failing-task.ts';
import { findRun } from './find-run.ts';
import { isRunBehind } from './overload.ts';
import { recentPollers } from './recent-pollers.ts';
import { outcomeOfRun, queryRun, timedOut, unanswered, type QueryAnswer } from './run-query.ts';
import { abortable, resultError, rootCauseOf } from './run-result.ts';
import type { OpenStore, StoreReader } from './temporal-sources.ts';

export { runState, type RunState };

/** How long to wait for a query. A workflow usually answers well within this time. */
export const queryTimeoutMs = 2_000;

/** The extra time for a status while a control worker is connected, which may have to replay. */
const slowQueryMs = 6_000;

/**
 * How long a control worker may take to accept a request or a plan. A restarted worker replays
 * first, and a sticky queue adds a second.
 */
export const controlTimeoutMs = 15_000;

/** The pause before a request is sent again that the server could not pass on. */
const repeatMs = 500;

export interface ClientOptions {
  readonly client: Client;
  /**
   * The caller's name, which every operation records without verifying it. Defaults to
   * `<user>@<machine>`.
   */
  readonly identity?: string;
  /** Machines that a message may suggest in place of a mistyped one. */
  readonly knownHosts?: () => Promise<readonly string[]>;
  /**
   * The directory of the key that signs starts and decisions (docs/operate/security.md).
   * Defaults to that of this user's `quorumshift dev`, if the client is connected to one.
   */
  readonly keyDir?: string | undefined;
  /** The control store, if this process has it open. Otherwise a control worker reads it. */
  readonly runs?: StoreReader | undefined;
  /** Opens this machine's control store, to keep a hold while no control worker answers. */
  readonly openStore?: OpenStore | undefined;
}

export function keyDirOf({ client, keyDir }: ClientOptions): string | undefined {
  const { connection, options } = client;
  if (keyDir !== undefined || !(connection instanceof Connection)) return keyDir;
  return devKeyDir({ address: connection.options.address, namespace: options.namespace });
}

/** What a request decides. It is signed for the run that it is sent to. */
export type Decides = Omit<Decided, 'subject' | 'id'> & {
  /** The overrides for `allow`. Each explicit override gets an order of its own. */
  readonly overrides?: readonly Override[];
};

/**
 * The options of a request that changes a run. An operation is counted once by its id; give one to
 * repeat a call safely.
 */
export interface OperationOptions extends CallOptions {
  readonly operationId?: string;
}

export interface PauseOptions extends OperationOptions {
  /** The reason for the pause. Every status shows it until the pause is lifted. */
  readonly reason?: string | undefined;
}

/** A workflow, and how errors name it. */
export interface Subject {
  readonly workflowId: string;
  /** The workflow's name in messages, such as `kv/n1`, `cluster kv`. */
  readonly text: string;
}

/** What the reports of replicas, clusters and fleets have in common. */
export interface RunReport<Status> extends WithFreezes {
  readonly run: RunState;
  readonly startedAt: string;
  readonly closedAt: string | null;
  /** The workflow's own status. Null if the workflow did not answer. */
  readonly status: Status | null;
  /** Why the status is null. */
  readonly unanswered?: Unanswered | null;
  /** How a completed run ended, even without a status. */
  readonly outcome?: string | null;
  /** Why the run failed. */
  readonly failure: string | null;
  /** Present if the run has no workflow, and a resume continues it. */
  readonly interruption?: Interruption;
  /** Absent if the run has ended or has not answered. */
  readonly situation?: Situation;
}

interface DescribedReport<Status> {
  readonly description: WorkflowExecutionDescription;
  readonly report: RunReport<Status>;
}

interface Update {
  readonly name: string;
  readonly options: OperationOptions | undefined;
  readonly extra: Readonly<Record<string, unknown>>;
  readonly decides?: Decides | undefined;
  /** The error to throw if no run is open. */
  readonly notRunning: () => Promise<Error>;
}

export class WorkflowCalls {
  readonly client: Client;
  readonly identity: string;
  readonly signer: OrderSigner | null;
  readonly #store: ClientOptions['runs'];

  constructor(options: ClientOptions) {
    const { client, identity = ownIdentity() } = options;
    const keyDir = keyDirOf(options);
    this.client = client;
    this.identity = identity;
    this.#store = options.runs;
    this.signer = keyDir === undefined ? null : new OrderSigner({ keyDir, by: identity });
  }

  /**
   * Signs with `sign`, and returns a message's `signed` field; empty if this client has no key.
   * @throws `key.unusable`
   */
  async signed(sign: (signer: OrderSigner) => Promise<SignedOrders>): Promise<Signed> {
    return this.signer === null ? {} : { signed: await sign(this.signer) };
  }

  /** Gives a rollout that is already running the order of a repeated start. */
  async signAgain(workflowId: string, given: Signed): Promise<void> {
    if (given.signed === undefined) return;
    try {
      await this.client.workflow.getHandle(workflowId).signal('signedOrders', given);
    } catch (error) {
      // A workflow that is not found has ended, and needs no order.
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }

  /**
   * Signs a decision for a run, if this client has a key. It takes only the run's id
   * from Temporal, because anyone may have started that run.
   */
  async #signedDecision(subject: string, id: string | null, decides?: Decides): Promise<Signed> {
    if (this.signer === null || decides === undefined || id === null) return {};
    const { overrides, ...decided } = { ...decides, subject, id };
    const parts = overrides?.filter(isExplicit).map((override) => ({ override })) ?? [{}];
    const signed: Record<string, string> = {};
    for (const part of parts)
      Object.assign(signed, await this.signer.decision({ ...decided, ...part }));
    return parts.length === 0 ? {} : { signed };
  }

  /** Describes a workflow's latest run. Null where the server knows no run under the id. */
  describe(workflowId: string): Promise<WorkflowExecutionDescription | null> {
    return describeWorkflow(this.client, workflowId);
  }

  /**
   * Starts a workflow, or returns false if the same one has already been started.
   * @param isSame checks an open or closed run, and throws if that run forbids this start
   */
  async startOnce(
    workflowId: string,
    {
      isSame,
      start,
    }: {
      readonly isSame: (run: WorkflowExecutionDescription) => Promise<boolean>;
      readonly start: () => Promise<unknown>;
    },
  ): Promise<boolean> {
    const earlier = await this.describe(workflowId);
    if (earlier !== null && (await isSame(earlier))) return false;
    try {
      await start();
      return true;
    } catch (error) {
      if (!(error instanceof WorkflowExecutionAlreadyStartedError)) throw error;
      // Another start has won the race. It has either started the same run, or is a conflict.
      const running = await this.describe(workflowId);
      if (running !== null && (await isSame(running))) return false;
      throw error;
    }
  }

  /**
   * Queries a workflow. Null when nobody answers soon: no worker, or the workflow failed before it
   * could.
   */
  async query<T>(workflowId: string, name: string): Promise<T | null> {
    return (await queryRun<T>(this.client, { workflowId, name, withinMs: queryTimeoutMs })).status;
  }

  /** Describes and queries the newest run; null where the server knows none under the id. */
  async report<Status extends { readonly outcome: string | null }>(
    workflowId: string,
    name: string,
  ): Promise<DescribedReport<Status> | null> {
    const run = await this.describe(workflowId);
    return run && this.#report<Status>(run, name);
  }

  /** Describes and queries the subject's run. @throws as {@link findRun} */
  reportOf<Status extends { readonly outcome: string | null }>(
    subject: RunSubject,
    name: string,
    options?: CallOptions,
  ): Promise<DescribedReport<Status>> {
    return abortable(this.client, options, async () =>
      this.#report<Status>(await findRun(this.client, subject), name),
    );
  }

  async #report<Status extends { readonly outcome: string | null }>(
    before: WorkflowExecutionDescription,
    name: string,
  ): Promise<DescribedReport<Status>> {
    const { workflowId, runId } = before;
    const answer = await this.#status<Status>(before, name);
    // The run may have ended while the query waited.
    const description =
      (answer.status === null && (await describeWorkflow(this.client, workflowId, runId))) ||
      before;
    const ending = description.status.name;
    const outcome =
      ending === 'COMPLETED'
        ? (answer.status?.outcome ?? (await outcomeOfRun(this.client, description)))
        : null;
    const report = {
      run: runState(ending),
      startedAt: description.startTime.toISOString(),
      closedAt: description.closeTime?.toISOString() ?? null,
      ...answer,
      unanswered:
        answer.unanswered && (await explained(this.client, description, answer.unanswered)),
      outcome,
      failure: ending === 'FAILED' ? await this.failureOf(workflowId, runId) : null,
    };
    return { description, report };
  }

  async #status<Status>(
    { workflowId, runId, taskQueue, closeTime }: WorkflowExecutionDescription,
    name: string,
  ): Promise<QueryAnswer<Status>> {
    if (earlierTaskQueues.includes(taskQueue)) {
      const reason = closeTime
        ? 'an earlier release has run it, and the audit log and the journals have its details'
        : 'an earlier release has begun it, and no control worker has taken it over yet';
      return unanswered(closeTime ? 'failed' : 'no-worker', reason);
    }
    const ask = (withinMs: number) =>
      queryRun<Status>(this.client, { workflowId, runId, name, withinMs });
    const first = await ask(queryTimeoutMs);
    if (first.unanswered?.kind !== 'timed-out') return first;
    const queue = { name: taskQueue, kind: 'workflow' } as const;
    const workers = await recentPollers(this.client, queue).catch(() => null);
    if (workers?.length === 0) {
      return unanswered('no-worker', 'no control worker is connected to Temporal');
    }
    const second = await ask(slowQueryMs);
    const isLate = second.unanswered?.kind === 'timed-out';
    return isLate ? timedOut(queryTimeoutMs + slowQueryMs) : second;
  }

  /** Why the run failed; null when it did not. */
  async failureOf(workflowId: string, runId?: string): Promise<string | null> {
    try {
      await this.client.workflow.getHandle(workflowId, runId).result();
      return null;
    } catch (error) {
      if (!(error instanceof WorkflowFailedError) && !isUndecodable(error)) throw error;
      return rootCauseOf(error);
    }
  }

  /**
   * Waits for the result of the subject's latest run. Temporal's own error is each error's cause.
   * @throws `run.failed`, `run.interrupted`, `temporal.unavailable`, and `notFound`
   */
  async result<Result>({ workflowId, text: subject }: Subject, notFound: Error): Promise<Result> {
    try {
      return (await this.client.workflow.getHandle(workflowId).result()) as Result;
    } catch (cause) {
      throw cause instanceof WorkflowNotFoundError
        ? notFound
        : resultError(this.client, subject, cause);
    }
  }

  /**
   * Sends a request that the workflow records. Without an id, it is for the run that is open now.
   * @throws `control.unreachable`, `run.not-latest`, and what the workflow refuses it with;
   *   `notRunning` otherwise
   */
  update(subject: Subject & Partial<RunSubject>, request: Update): Promise<Accepted> {
    return abortable(this.client, request.options, () => this.#update(subject, request));
  }

  async #update(subject: Subject & Partial<RunSubject>, request: Update): Promise<Accepted> {
    const { workflowId, text, idName } = subject;
    const { name, options, extra, notRunning } = request;
    const operationId = options?.operationId ?? randomUUID();
    let id = subject.id ?? null;
    let closedRunId: string | undefined;
    for (const untilMs = Date.now() + controlTimeoutMs; ;) {
      const run = await this.describe(workflowId);
      if (run === null || run.runId === closedRunId) throw await notRunning();
      const latest = idIn(run.memo);
      if (id !== null && id !== latest)
        throw fail('run.not-latest', { id, subject: text, latest: latest ?? 'unreadable' });
      id = latest;
      const signed = await this.#signedDecision(workflowId, id, request.decides);
      const argument = { operationId, by: this.identity, ...extra, ...signed };
      const handle = chainHandle(this.client, run);
      options?.signal?.throwIfAborted();
      try {
        const accepted = await this.client.withDeadline(untilMs, async () => {
          await separateTasks(handle);
          return handle.executeUpdate<Accepted, [typeof argument]>(name, {
            args: [argument],
            updateId: operationId,
          });
        });
        const { unstored = [], ...answer } = accepted;
        if (unstored.length > 0 && id !== null)
          await this.#store?.keepDecisions?.({ subject: workflowId, id }, unstored).catch(() => {});
        return { ...answer, ...(idName && id !== null && { [idName]: id }) };
      } catch (error) {
        // The run has ended, or has continued as new.
        if (error instanceof WorkflowNotFoundError) closedRunId = run.runId;
        else if (isRunBehind(error) && Date.now() + repeatMs < untilMs) await delay(repeatMs);
        else if (error instanceof WorkflowUpdateRPCTimeoutOrCancelledError || isRunBehind(error))
          throw controlUnreachable(name, text, error);
        else throw updateError(error);
      }
    }
  }
}

/**
 * Addresses a run and the runs that continue it, but no migration that has started since. The run's
 * own id would not do: if an update arrives in the task that continues as new, the closed run
 * answers every retry with "workflow is closing".
 */
function chainHandle(
  client: Client,
  { workflowId, runId, raw }: WorkflowExecutionDescription,
): WorkflowHandle {
  const firstExecutionRunId = raw.workflowExecutionInfo?.firstRunId ?? '';
  // Temporal names the first run since 1.25.
  if (firstExecutionRunId === '') return client.workflow.getHandle(workflowId, runId);
  return client.workflow.getHandle(workflowId, undefined, { firstExecutionRunId });
}

/**
 * Puts an event into the history before an update, by a signal that no workflow handles. An update
 * adds no event before its task. A worker that has to replay the run then merges that task with an
 * earlier one that had no commands, and no later replay does (temporalio/sdk-rust#1146). The
 * commands may come in another order, which leaves the run stuck after the next restart.
 */
function separateTasks(handle: WorkflowHandle): Promise<void> {
  // Ignore a failure. The update reports the problem, and a run that has ended may still have its
  // answer.
  return handle.signal('beforeUpdate').catch(() => {});
}

export function controlUnreachable(action: string, subject: string, cause?: unknown): Error {
  const details = { action, replica: subject, waitedMs: controlTimeoutMs };
  return fail('control.unreachable', details, { cause });
}

/** The error with which the workflow refused an update. */
function updateError(error: unknown): unknown {
  const cause = error instanceof WorkflowUpdateFailedError ? error.cause : undefined;
  if (!(cause instanceof ApplicationFailure) || !isErrorCode(cause.type)) return error;
  const details: unknown = cause.details?.[0];
  return new QuorumshiftError(cause.type, textsOf(details), { cause: error });
}

function textsOf(details: unknown): Record<string, string> {
  if (typeof details !== 'object' || details === null) return {};
  return Object.fromEntries(Object.entries(details).map(([key, value]) => [key, String(value)]));
}
