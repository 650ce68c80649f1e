/** Finds the rollouts and migrations that cannot continue without an operator. */
import type { Client } from '@temporalio/client';

import { clusterWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../workflows/messages.ts';
import { OverviewReader } from '../temporal/overview.ts';
import { runPage } from '../temporal/run-page.ts';
import { WorkflowCalls } from '../temporal/workflow-calls.ts';

const failedWaits: readonly string[] = ['failed', 'stopped', 'held', 'cancelled'];

/**
 * Returns the clusters that Temporal lists with a run that cannot continue without an operator. The
 * list lags, and may be incomplete.
 */
export async function listedAsFailed(client: Client): Promise<Set<string>> {
  const { runs, waiting } = await new OverviewReader(client).read();
  const failed = [
    ...waiting.filter(({ waits }) => failedWaits.includes(waits)),
    ...runs.filter(({ state }) => failedWaits.includes(state?.replace('waiting-', '') ?? '')),
  ];
  return new Set(failed.flatMap(({ kind, name }) => (kind === 'fleet' ? [] : name.split('/', 1))));
}

export interface FailedRun {
  readonly reason: string;
  /** Shows what to do. */
  readonly command: string;
}

export interface FleetFailures {
  /** The failed runs, by cluster. */
  readonly failed: ReadonlyMap<string, FailedRun>;
  /** The workflow ids of the open fleets that did not report their status. */
  readonly silent: readonly string[];
}

/**
 * The failed clusters of open fleets, whose own workflows may have ended. A fleet's status names
 * at most 100 clusters, the failed ones first.
 */
export async function fleetFailures(client: Client): Promise<FleetFailures> {
  const calls = new WorkflowCalls({ client });
  const { items } = await runPage(client, {
    type: 'migrateFleet',
    prefix: 'fleet/',
    state: 'running',
    limit: 1_000,
    cursor: null,
  });
  const failed = new Map<string, FailedRun>();
  const silent: string[] = [];
  for (const { workflowId } of items) {
    const { run, status } =
      (await calls.report<FleetStatus>(workflowId, 'fleetStatus'))?.report ?? {};
    if (run !== 'running') continue;
    if (!status) {
      silent.push(workflowId);
      continue;
    }
    const command = `quorumshift fleet status ${status.fleet}`;
    for (const { cluster, stage, reason } of status.clusters)
      if (stage === 'failed') failed.set(cluster, { reason: reason ?? 'a member failed', command });
  }
  return { failed, silent };
}

/**
 * Finds the cluster's run that has failed and waits for an operator. Null if the cluster has no
 * run, or its run continues.
 * @param inTransition the members whose records need a running migration
 */
export async function failedRun(
  client: Client,
  cluster: string,
  inTransition: readonly { readonly member: string; readonly host: string }[],
): Promise<FailedRun | null> {
  const calls = new WorkflowCalls({ client });
  const statusOf = async <Status extends ClusterStatus | MigrationStatus>(
    id: string,
    query: string,
  ): Promise<Status | null> => {
    if ((await calls.describe(id))?.status.name !== 'RUNNING') return null;
    const { status = null } = (await calls.report<Status>(id, query))?.report ?? {};
    if (status === null) throw new Error(`the workflow ${id} does not report its status`);
    return status;
  };
  const rollout = await statusOf<ClusterStatus>(clusterWorkflowId(cluster), 'clusterStatus');
  if (rollout !== null) {
    const reason = whyStuck(rollout);
    return reason === null ? null : { reason, command: `quorumshift cluster status ${cluster}` };
  }
  for (const { member, host } of inTransition) {
    const own = await statusOf<MigrationStatus>(replicaWorkflowId({ cluster, member }), 'status');
    if (own === null) {
      const reason = `${member} is in transition, and no migration is running`;
      return { reason, command: `quorumshift orphans --host ${host}` };
    }
    const { kind = '', reason = '' } = own.waiting ?? {};
    if (failedWaits.includes(kind))
      return { reason: `${member}: ${reason}`, command: `quorumshift status ${cluster}/${member}` };
  }
  return null;
}

function whyStuck({ waiting, members, finalizeRefusal, departed }: ClusterStatus): string | null {
  if (waiting && (departed !== undefined || failedWaits.includes(waiting.kind)))
    return waiting.reason;
  const failed = members.find(({ stage }) => stage === 'failed');
  return failed ? `${failed.member}: ${failed.reason ?? ''}` : (finalizeRefusal?.reason ?? null);
}
