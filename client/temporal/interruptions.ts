/** Adds interrupted runs to a status and to a resume, the same for each kind of run (OPS-16). */
import { randomUUID } from 'node:crypto';

import { WorkflowExecutionAlreadyStartedError } from '@temporalio/client';

import type { PlacedReplica } from '../../activities/contract.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import { mayBeInterrupted, resumeCommand, subjectText } from '../../core/view/interruption.ts';
import { rolloutDigest } from '../../schemas/input-digest.ts';
import type { Accepted, Resuming } from '../../workflows/messages.ts';
import {
  findInterrupted,
  holdOf,
  interruptionOf,
  outermost,
  whyApproval,
  type InterruptedRun,
} from '../resume/interrupted-runs.ts';
import type { Revival } from '../resume/rollout-revival.ts';
import type { RunSubject } from '../run-names.ts';
import { SearchAttributes } from './search-attributes.ts';
import { TemporalSources } from './temporal-sources.ts';
import type {
  ClientOptions,
  OperationOptions,
  RunReport,
  WorkflowCalls,
} from './workflow-calls.ts';

export interface ResumeOptions extends OperationOptions {
  /** If false, a run that needs the role `approve` is not continued. The API sets it (AUTH-1). */
  readonly mayUndoAbandon?: boolean;
  /** A migration's machine, if neither Temporal nor the control store knows it. */
  readonly host?: string;
}

type Resume = Required<Resuming>;

/** The report of a run that Temporal does not have. */
export type LostReport = RunReport<never> & { readonly id: string };

export class Interruptions {
  readonly sources: TemporalSources;
  readonly #calls: WorkflowCalls;
  readonly #keyDir: string | undefined;

  constructor(options: ClientOptions, calls: WorkflowCalls) {
    this.sources = new TemporalSources(options);
    this.#calls = calls;
    this.#keyDir = options.keyDir;
  }

  /**
   * Reads a report, and adds the run's interruption.
   * @param given.lost completes the report of a run that Temporal does not have
   * @param given.replicas those that the workflow names, in case the store does not
   * @throws what `given.read` throws, unless the run was lost
   */
  async report<Report extends RunReport<unknown>>(
    subject: RunSubject,
    given: {
      readonly read: () => Promise<Report>;
      readonly lost: (report: LostReport) => Report;
      readonly replicas?: (report: Report) => PlacedReplica[];
    },
  ): Promise<Report> {
    const { sources } = this;
    const { workflowId, idName } = subject;
    const report = await given.read().catch((error: unknown) => {
      if (hasCode(error, 'migration.not-found') || hasCode(error, 'rollout.not-found'))
        return { error };
      throw error;
    });
    const isMissing = 'error' in report;
    if (!isMissing && !mayBeInterrupted(report)) return report;
    const run = await findInterrupted(sources, { workflowId });
    const id = isMissing ? subject.id : (report as Record<string, unknown>)[idName];
    if (run === null || run.id !== (id ?? run.id)) {
      if (isMissing) throw report.error;
      return report;
    }
    const replicas = isMissing ? [] : given.replicas?.(report);
    const interruption = await interruptionOf(sources, run, replicas);
    if (!isMissing) return { ...report, interruption };
    const startedAt = new Date(run.startedMs ?? Date.now()).toISOString();
    const nothing = {
      closedAt: null,
      status: null,
      unanswered: null,
      outcome: null,
      failure: null,
    };
    return given.lost({ id: run.id, run: 'other', startedAt, ...nothing, interruption });
  }

  /**
   * Continues the subject's run if it is interrupted. Null if it is not.
   * @param startMigration starts the workflow of a migration that has no rollout
   * @throws `rollout.needs-start`, `rollout.illegal-action`, `run.not-latest`, `auth.revival`
   */
  async resume(
    subject: RunSubject,
    options: ResumeOptions = {},
    startMigration?: (run: InterruptedRun, resume: Resume) => Promise<unknown>,
  ): Promise<Accepted | null> {
    const { workflowId, text, id, idName } = subject;
    const found = await findInterrupted(this.sources, { workflowId, host: options.host });
    if (found === null) return null;
    if (id !== null && id !== found.id)
      throw fail('run.not-latest', { id, subject: text, latest: found.id });
    const run = outermost(found);
    if (run.parent !== null && 'running' in run.parent) {
      const { running } = run.parent;
      const actual = `${subjectText(running)} is running, and continues it at "${resumeCommand(running)}"`;
      const required = 'it continues through its rollout';
      throw fail('rollout.illegal-action', { action: 'resume', subject: text, required, actual });
    }
    const reason = options.mayUndoAbandon === false ? whyApproval(found) : null;
    if (reason !== null) throw fail('auth.revival', { subject: text, reason, actual: 'operate' });
    options.signal?.throwIfAborted();
    const resume = { operationId: options.operationId ?? randomUUID(), by: this.#calls.identity };
    const isMigration = run.workflowId.startsWith('replica/');
    await (isMigration ? startMigration?.(run, { resume }) : this.#startRollout(run, { resume }));
    const continued = { name: subjectText(run.workflowId), hold: holdOf(found) };
    return { fresh: true, paused: continued.hold !== null, [idName]: found.id, continued };
  }

  async #startRollout(run: InterruptedRun, resume: Resume): Promise<void> {
    const { workflowId, id: rolloutId } = run;
    const { client } = this.#calls;
    // Only a revival needs the schemas.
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
    } catch (error) {
      // Somebody else has continued it at the same time, and has not meant to lift a pause either.
      const isRace = error instanceof WorkflowExecutionAlreadyStartedError;
      if (!isRace || (await this.sources.latest(workflowId))?.id !== rolloutId) throw error;
    }
  }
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
