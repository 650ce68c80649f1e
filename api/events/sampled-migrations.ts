/**
 * What a chart's sample needs from a migration. Temporal Cloud bills each query, so the rate comes
 * from the step's heartbeat, and the workflow is asked only once a phase or a minute.
 */
import type { Client } from '@temporalio/client';

import { payloadValue } from '../../activities/control/describe-workflow.ts';
import { pendingStep } from '../../client/temporal/pending-step.ts';
import { WorkflowCalls } from '../../client/temporal/workflow-calls.ts';
import { replicaWorkflowId, type ReplicaName } from '../../core/ids.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';

const keptMs = 60_000;

export interface SampledMigration {
  /** Its machine and its mode are current, but nothing else. */
  readonly status: MigrationStatus | null;
  readonly copyBytesPerSecond: number | null;
}

export class SampledMigrations {
  readonly #calls: WorkflowCalls;
  /** By run and phase. */
  readonly #statuses = new Map<string, MigrationStatus>();

  constructor(client: Client) {
    this.#calls = new WorkflowCalls({ client });
  }

  async read(replica: ReplicaName): Promise<SampledMigration> {
    const run = await this.#calls.describe(replicaWorkflowId(replica));
    if (run === null) return { status: null, copyBytesPerSecond: null };
    const attributes = run.raw.workflowExecutionInfo?.searchAttributes?.indexedFields;
    const key = JSON.stringify([run.runId, payloadValue(attributes?.['QuorumshiftPhase'])]);
    const status =
      this.#statuses.get(key) ??
      (await this.#calls.query<MigrationStatus>(run.workflowId, 'status'));
    if (status !== null && !this.#statuses.has(key)) {
      this.#statuses.set(key, status);
      setTimeout(() => this.#statuses.delete(key), keptMs).unref();
    }
    const { progress } = pendingStep(run);
    return {
      status,
      copyBytesPerSecond: progress && (progress.paused ? 0 : progress.bytesPerSecond),
    };
  }
}
