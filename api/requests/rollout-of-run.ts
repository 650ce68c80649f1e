/**
 * Reads the input of a cluster's latest run. Its workflow knows about changed members, but may not
 * answer. The input is then read from the first event of the history, which needs no worker.
 */
import type { WorkflowExecutionDescription } from '@temporalio/client';

import { queryRun } from '../../client/temporal/run-query.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { queryTimeoutMs } from '../../client/temporal/workflow-calls.ts';
import { hasCode } from '../../core/errors.ts';
import type { ClusterCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ClusterStatus, MigrateClusterRequest } from '../../workflows/messages.ts';
import { storeReader, type ApiContext } from '../context.ts';

type Context = Pick<ApiContext, 'temporal' | 'store'>;

/** The argument of a first run, or of one that has continued as new. */
type Argument = Partial<MigrateClusterRequest> & {
  readonly state?: { readonly rollout: ClusterRollout | null };
} & Partial<Pick<ClusterCheckpoint, 'input' | 'snapshot' | 'start'>>;

/** Null if the input cannot be read, in which case no worker can run it either. */
export async function rolloutOfRun(
  context: Context,
  { workflowId, runId }: WorkflowExecutionDescription,
): Promise<ClusterRollout | null> {
  const { temporal } = context;
  const query = { workflowId, runId, name: 'clusterStatus', withinMs: queryTimeoutMs };
  const { status } = await queryRun<ClusterStatus>(temporal, query);
  if (status !== null) return status.rollout;
  const sources = new TemporalSources({ client: temporal, runs: storeReader(context.store) });
  const { rollout, state, input, snapshot, start } = ((await sources.argumentOf(workflowId)) ??
    {}) as Argument;
  if (rollout?.kind === 'snapshot') return pinnedRollout(context, rollout);
  if (!input && snapshot && start) return pinnedRollout(context, { ...start, snapshot });
  return input ?? rollout?.input ?? state?.rollout ?? null;
}

/** Null if the pinned configuration does not have the cluster. */
export async function pinnedRollout(
  { store }: Context,
  part: { readonly snapshot: string; readonly cluster: string },
): Promise<ClusterRollout | null> {
  try {
    return await store.snapshots.cluster(part);
  } catch (error) {
    if (hasCode(error, 'snapshot.unknown')) return null;
    throw error;
  }
}
