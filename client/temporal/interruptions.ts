/** A run's situation and its resume through Temporal, the same for each kind of run (OPS-16). */
import { randomUUID } from 'node:crypto';

import { WorkflowExecutionAlreadyStartedError } from '@temporalio/client';

import type { PlacedReplica } from '../../control/runs/recall-run.ts';
import { liftOf } from '../../core/decisions/decision.ts';
import { holdsOf } from '../../core/decisions/ledger.ts';
import { fail, hasCode } from '../../core/errors.ts';
import {
  clusterWorkflowId,
  controlTaskQueue,
  rolloutIdOf,
  type ReplicaName,
} from '../../core/ids.ts';
import { freezesBefore } from '../../core/migration/freezes.ts';
import type { Account } from '../../core/situation/answers.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { situationOf } from '../../core/situation/situation.ts';
import { interruptionIn, mayBeInterrupted } from '../../core/view/interruption.ts';
import { sinceFirstStart } from '../../core/view/situation-view.ts';
import { rolloutDigest } from '../../schemas/input-digest.ts';
import type { Accepted, Resuming } from '../../workflows/messages.ts';
import { FreezeReader } from '../freezes/freeze-reader.ts';
import { findInterrupted, type InterruptedRun } from '../resume/find-interrupted.ts';
import { readSituation } from '../resume/read-situation.ts';
import { continueRun, type Continuer, type ResumeRequest } from '../resume/resume-run.ts';
import type { Revival } from '../resume/rollout-revival.ts';
import { askingOnce } from '../resume/run-sources.ts';
import { needsSituation } from '../resume/source-facts.ts';
import type { RunSubject } from '../run-names.ts';
import { SearchAttributes } from './search-attributes.ts';
import { TemporalSources } from './temporal-sources.ts';
import {
  keyDirOf,
  type ClientOptions,
  type OperationOptions,
  type RunReport,
  type WorkflowCalls,
} from './workflow-calls.ts';

export interface ResumeOptions extends OperationOptions, ResumeRequest {}

type Resume = Required<Pick<Resuming, 'resume' | 'decisions'>>;

/** The report of a run that Temporal does not have. */
export type LostReport = RunReport<never> & { readonly id: string };

interface Reading<Report> {
  readonly read: () => Promise<Report>;
  /** Completes the report of a run that Temporal does not have. */
  readonly lost: (report: LostReport) => Report;
  readonly accounts?: (report: Report) => readonly Account[] | undefined;
  /** The replicas that the workflow names, in case the store does not name them. */
  readonly replicas?: (report: Report) => PlacedReplica[];
}

export class Interruptions {
  readonly sources: TemporalSources;
  readonly freezes: FreezeReader;
  readonly #calls: WorkflowCalls;
  readonly #keyDir: string | undefined;
  readonly #store: ClientOptions['runs'];

  constructor(options: ClientOptions, calls: WorkflowCalls) {
    this.sources = new TemporalSources(options);
    this.freezes = new FreezeReader(options);
    this.#calls = calls;
    this.#keyDir = keyDirOf(options);
    this.#store = options.runs;
  }

  /**
   * Reads a report, and adds the run's situation and its freezes.
   * @throws what `given.read` throws, unless the run was lost
   */
  async report<Report extends RunReport<unknown>>(
    subject: RunSubject,
    given: Reading<Report>,
  ): Promise<Report> {
    const report = await this.#withSituation(subject, given);
    // Without the store in this process, reading the store would wait for a worker that does not
    // answer.
    const canAsk = report.status !== null || this.#store !== undefined;
    if (report.interruption === undefined && (report.run !== 'running' || !canAsk)) return report;
    const [kind, name = ''] = subject.workflowId.split('/');
    const rolloutId = String((report as Record<string, unknown>)[subject.idName]);
    const scope = kind === 'fleet' ? { fleet: name, rolloutId } : { clusters: [name] };
    return { ...report, ...freezesBefore(await this.freezes.recent(scope), deadlineOf(report)) };
  }

  async #withSituation<Report extends RunReport<unknown>>(
    subject: RunSubject,
    given: Reading<Report>,
    isRepeated = false,
  ): Promise<Report> {
    const sources = askingOnce(this.sources);
    const { workflowId, idName } = subject;
    const report = await given.read().catch((error: unknown) => {
      if (hasCode(error, 'migration.not-found') || hasCode(error, 'rollout.not-found'))
        return { error };
      throw error;
    });
    const isMissing = 'error' in report;
    const id = isMissing ? subject.id : (report as Record<string, unknown>)[idName];
    const accounts = isMissing ? undefined : given.accounts?.(report);
    if (!isMissing && !mayBeInterrupted(report)) {
      if (report.run === 'running' && report.status === null)
        return { ...report, ...(await this.#keptHolds(workflowId, String(id))) };
      if (accounts === undefined || !needsSituation(accounts, report.status)) return report;
      if (report.run !== 'running') return sinceFirstStart(report, accounts[0]?.startedMs);
      const situation = await readSituation(sources, { workflowId, id: String(id), accounts });
      return sinceFirstStart({ ...report, situation }, situation.startedMs);
    }
    const run = await findInterrupted(sources, { workflowId });
    if (run === null || run.id !== (id ?? run.id)) {
      // A resume between the two reads would make the interruption look like the run's end.
      const latest = await sources.latest(workflowId);
      const isResumed =
        latest !== null &&
        latest.id === (id ?? latest.id) &&
        (isMissing || latest.run !== report.run);
      if (isResumed && !isRepeated) return this.#withSituation(subject, given, true);
      if (isMissing) throw report.error;
      return report;
    }
    const replicas = (isMissing ? [] : given.replicas?.(report)) ?? [];
    const situation = await readSituation(sources, run, { replicas, accounts });
    const known = { situation, interruption: interruptionIn(situation, run.cause) };
    if (!isMissing) return sinceFirstStart({ ...report, ...known }, situation.startedMs);
    const startedAt = new Date(situation.startedMs ?? run.startedMs ?? Date.now()).toISOString();
    const nothing = {
      closedAt: null,
      status: null,
      unanswered: null,
      outcome: null,
      failure: null,
    };
    return given.lost({ id: run.id, run: 'other', startedAt, ...nothing, ...known });
  }

  /**
   * Reads the holds that the store keeps for a workflow. If the workflow does not answer, nothing
   * else is known about it (OPS-20).
   */
  async #keptHolds(subject: string, id: string): Promise<Pick<RunReport<never>, 'situation'>> {
    // Without the store in this process, reading the store would wait for the worker that does not
    // answer.
    const answer = await this.#store?.recall({ subject, id, onlyHolds: true }).catch(() => null);
    const { decisions: kept = [] } = answer ?? {};
    if (holdsOf(kept, subject).length === 0) return {};
    const workflow = { run: 'running', outcome: null, startedMs: 0 } as const;
    return { situation: situationOf({ subject, runs: [{ subject, workflow, kept }] }) };
  }

  /**
   * Continues the subject's run if it is interrupted. Null if it is not.
   * @param startMigration starts the workflow of a migration that has no rollout
   * @throws `rollout.needs-start`, `rollout.illegal-action`, `run.not-latest`, `auth.revival`
   */
  async resume(
    subject: RunSubject,
    options: ResumeOptions = {},
    startMigration?: (run: InterruptedRun, resume: Resume) => Promise<{ readonly fresh: boolean }>,
  ): Promise<Accepted | null> {
    const resume = { operationId: options.operationId ?? randomUUID(), by: this.#calls.identity };
    const start = async (run: InterruptedRun, lift: readonly string[]): Promise<boolean> => {
      options.signal?.throwIfAborted();
      const given = {
        resume: { ...resume, lift },
        decisions: liftOf(run.workflowId, lift, resume),
      };
      if (run.placed === undefined) return this.#startRollout(run, given);
      return (await startMigration?.(run, given))?.fresh !== false;
    };
    const continuePart: Continuer['continuePart'] = (rollout, part, lift) =>
      this.#continuePart(rollout, { part, lift }, options);
    return continueRun(
      { sources: this.sources, by: resume.by, start, continuePart },
      subject,
      options,
    );
  }

  /** Notifies a member's running cluster of the holds that a start from the record has lifted. */
  async passLiftUp(
    { replica, migrationId }: { readonly replica: ReplicaName; readonly migrationId: string },
    lift: readonly string[],
  ): Promise<void> {
    const [workflowId, id] = [clusterWorkflowId(replica.cluster), rolloutIdOf(migrationId)];
    const cluster = id === null || lift.length === 0 ? null : await this.sources.latest(workflowId);
    if (id !== null && cluster?.run === 'running' && cluster.id === id)
      await this.#continuePart({ workflowId, id }, { part: replica.member, lift }, {});
  }

  #continuePart(
    rollout: { workflowId: string; id: string },
    extra: { part: string; lift: readonly string[] },
    options: OperationOptions,
  ): Promise<Accepted> {
    const text = subjectText(rollout.workflowId);
    const notRunning = async () => fail('run.interrupted', { subject: text, state: 'closed' });
    const update = { name: 'continuePart', options, extra, notRunning };
    return this.#calls.update({ ...rollout, text }, { ...update, decides: { kind: 'resume' } });
  }

  async #startRollout(run: InterruptedRun, resume: Resume): Promise<boolean> {
    const { workflowId, id: rolloutId } = run;
    const { client } = this.#calls;
    // Load this module on demand, because only this path needs the schemas.
    const { revivalOf } = await import('../resume/rollout-revival.ts');
    const revival = await revivalOf(this.sources, run);
    const signed = await this.#calls.signed(async (signer) => {
      const { renewedOrders } = await import('../resume/stored-orders.ts');
      const orders = await renewedOrders(run, revival, this.#keyDir ?? '');
      const decided = { kind: 'resume', subject: workflowId, id: rolloutId } as const;
      return { ...orders, ...(await signer.decision(decided)) };
    });
    const attributes = new SearchAttributes(client);
    const { memo, listed } = namesOf(revival);
    const searchAttributes = await attributes.ours();
    try {
      await client.workflow.start(revival.type, {
        workflowId,
        taskQueue: controlTaskQueue,
        args: [{ ...revival.request, searchAttributes, ...resume, ...signed }],
        memo: { rolloutId, ...memo },
        typedSearchAttributes: await attributes.pairs(listed),
        workflowIdConflictPolicy: 'FAIL',
        workflowIdReusePolicy: 'ALLOW_DUPLICATE',
      });
      return true;
    } catch (error) {
      // Somebody else has continued the run at the same time, and has not meant to lift a pause
      // either.
      const isRace = error instanceof WorkflowExecutionAlreadyStartedError;
      if (!isRace || (await this.sources.latest(workflowId))?.id !== rolloutId) throw error;
      return false;
    }
  }
}

/**
 * Returns the rollout's deadline, but never a time in the past, because a standing freeze still
 * delays an automatic finalize.
 */
function deadlineOf({ status, startedAt }: RunReport<unknown>): number {
  type Rollout = { readonly policy?: { readonly deadlineSeconds?: number | null } };
  const { rollout, ...fleet } = (status ?? {}) as Rollout & { readonly rollout?: Rollout };
  const seconds = (rollout ?? fleet).policy?.deadlineSeconds ?? Infinity;
  return Math.max(Date.now(), Date.parse(startedAt) + seconds * 1000);
}

/** The memo and the search attributes that the run's first start has set. */
function namesOf(revival: Revival) {
  if (revival.type === 'migrateFleet') {
    const { fleet, snapshot } = revival.request;
    return { memo: { snapshot }, listed: { QuorumshiftFleet: fleet, QuorumshiftState: 'running' } };
  }
  const { input, request } = revival;
  const fleet = request.coordinator?.slice('fleet/'.length);
  const isDirect = request.rollout.kind === 'given';
  return {
    memo: isDirect ? { inputDigest: rolloutDigest(input) } : { fleet },
    listed: {
      QuorumshiftCluster: input.cluster,
      ...(fleet !== undefined && { QuorumshiftFleet: fleet }),
    },
  };
}
