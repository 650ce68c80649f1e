/**
 * Tells a rollout that the workflow of one of its parts was terminated (OPS-16). Temporal tells
 * only the run that has started the part, and a rollout asks a soaking part only once an hour.
 */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { clusterWorkflowId, fleetWorkflowId, rolloutIdOf } from '../../core/ids.ts';
import { idIn } from '../run-names.ts';

export interface GonePart {
  readonly workflowId: string;
  readonly runId: string;
  /** The workflow id of its rollout, and that rollout's id. */
  readonly parent: string;
  readonly rolloutId: string;
}

/** A rollout has asked by itself about any part that was terminated longer ago. */
export const unnoticedMs = 60 * 60_000;

/** Temporal's lists lag, and its clock may differ from this one. */
const overlapMs = 5 * 60_000;

/** The parts whose workflows were terminated since then, the newest first. */
export async function* goneParts(
  client: Client,
  types: readonly string[],
  sinceMs: number,
): AsyncGenerator<GonePart> {
  const closed = `ExecutionStatus = 'Terminated' AND CloseTime > '${new Date(sinceMs).toISOString()}'`;
  const query = `WorkflowType IN ('${types.join("', '")}') AND ${closed}`;
  for await (const { workflowId, runId, memo } of client.workflow.list({ query })) {
    const [kind, cluster = ''] = workflowId.split('/');
    const [id, fleet] = [idIn(memo) ?? '', memo?.['fleet']];
    const rolloutId = kind === 'replica' ? rolloutIdOf(id) : id;
    const above = typeof fleet === 'string' ? fleetWorkflowId(fleet) : null;
    const parent = kind === 'replica' ? clusterWorkflowId(cluster) : above;
    if (parent !== null && rolloutId !== null) yield { workflowId, runId, parent, rolloutId };
  }
}

export class GonePartReports {
  #sinceMs = Date.now() - unnoticedMs;
  #reported = new Set<string>();

  async send(client: Client): Promise<void> {
    const beganMs = Date.now();
    const seen = new Set<string>();
    const types = ['migrateCluster', 'migrateReplica'];
    for await (const { workflowId, runId, parent } of goneParts(client, types, this.#sinceMs)) {
      seen.add(runId);
      if (this.#reported.has(runId)) continue;
      const part = workflowId.split('/').at(-1);
      await client.workflow
        .getHandle(parent)
        .signal('partGone', { part })
        .catch((error: unknown) => {
          if (!(error instanceof WorkflowNotFoundError)) throw error;
        });
      this.#reported.add(runId);
    }
    this.#reported = seen;
    this.#sinceMs = beganMs - overlapMs;
  }
}
