/** Finds the rollouts and migrations that cannot continue without an operator. */
import type { Client } from '@temporalio/client';

import type { ControlStore } from '../../control/store/control-store.ts';
import { clusterWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { isInTransition } from '../../core/phases.ts';
import { lastingMs, resumeOrphansCommand, waitRuleOf } from '../../core/view/waits.ts';
import type {
  ClusterStatus,
  FleetStatus,
  MigrationStatus,
  RolloutWaiting,
} from '../../workflows/messages.ts';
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
    // A fleet's status names its own clusters.
    ...runs.filter(
      ({ state, fleet }) =>
        fleet === null && waitRuleOf(state?.replace('waiting-', '')).person !== 'never',
    ),
  ];
  return new Set(failed.flatMap(({ kind, name }) => (kind === 'fleet' ? [] : name.split('/', 1))));
}

export interface FailedRun {
  readonly reason: string;
  /** Shows what to do. */
  readonly command: string;
  /** Nothing has failed, but the run needs a person. */
  readonly isWaiting?: boolean;
  /** No workflow is left that could have notified of it. */
  readonly isOrphan?: boolean;
  /** The member whose outage the run has notified. */
  readonly lostMember?: string | undefined;
  /** The members that have failed, or that the run has stopped. It notifies if they are down. */
  readonly failedMembers?: readonly string[];
}

export interface FleetFailures {
  /** The failed runs, by cluster. */
  readonly failed: ReadonlyMap<string, FailedRun>;
  /** The workflow ids of the open fleets that did not report their status. */
  readonly silent: readonly string[];
}

/**
 * The clusters of open fleets that have failed or wait for a person. Their own workflows may have
 * ended. A fleet's status names at most 100 clusters, these first.
 * @param store names the cluster that is next, if a fleet waits without an open one
 */
export async function fleetFailures(client: Client, store?: ControlStore): Promise<FleetFailures> {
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
    for (const [cluster, reason] of await waitingClusters(status, store))
      if (!failed.has(cluster)) failed.set(cluster, { reason, command, isWaiting: true });
    for (const { cluster, stage, reason } of status.clusters)
      if (stage === 'failed') failed.set(cluster, { reason: reason ?? 'a member failed', command });
  }
  return { failed, silent };
}

/** Each cluster that waits for a person, itself or with its fleet, and the reason. */
async function waitingClusters(
  { clusters, waiting, snapshot, counts }: FleetStatus,
  store?: ControlStore,
): Promise<(readonly [string, string])[]> {
  const own = clusters.flatMap(({ cluster, attention }) =>
    attention ? [[cluster, attention.reason] as const] : [],
  );
  if (own.length > 0 || waiting === null || !needsPerson(waiting)) return own;
  // The missing configuration may be what the fleet waits for.
  const page =
    clusters.length > 0
      ? { clusters }
      : await store?.snapshots.page({ snapshot, from: counts.begun, limit: 1 }).catch(() => null);
  return (page?.clusters ?? []).map(({ cluster }) => [cluster, waiting.reason]);
}

function needsPerson({ kind, sinceMs }: RolloutWaiting): boolean {
  const { person } = waitRuleOf(kind);
  return person === 'at-once' || (person === 'if-it-lasts' && Date.now() >= sinceMs + lastingMs);
}

/**
 * Finds the cluster's run that has failed or waits for an operator. Null if the cluster has no
 * run, or its run continues.
 * @param open the members whose records need a running migration
 * @param settled those that can be resumed without their rollout
 */
export async function failedRun(
  client: Client,
  cluster: string,
  open: readonly { readonly member: string; readonly host: string }[],
  settled: readonly string[] = [],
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
    const command = `quorumshift cluster status ${cluster}`;
    const lostMember = lostMemberOf(rollout);
    const failedMembers = rollout.members.flatMap(({ member, stage, report }) =>
      stage === 'failed' || isInTransition(report?.phase ?? null) ? member : [],
    );
    const run = { command, lostMember, ...(failedMembers.length > 0 && { failedMembers }) };
    if (reason !== null) return { ...run, reason };
    return rollout.attention ? { ...run, reason: rollout.attention.reason, isWaiting: true } : null;
  }
  let waits: FailedRun | null = null;
  for (const { member, host } of open) {
    const own = await statusOf<MigrationStatus>(replicaWorkflowId({ cluster, member }), 'status');
    if (own === null) {
      const reason = `${member} has an open migration, whose workflow is gone`;
      const command = settled.includes(member)
        ? resumeOrphansCommand(cluster, [{ member, host }])
        : `quorumshift orphans --host ${host}`;
      return { reason, command, isOrphan: true };
    }
    if (own.waiting === null) continue;
    const run = {
      reason: `${member}: ${own.waiting.reason}`,
      command: `quorumshift status ${cluster}/${member}`,
      ...(own.waiting.kind === 'host-unreachable' && { lostMember: member }),
      ...(isInTransition(own.phase) && { failedMembers: [member] }),
    };
    if (failedWaits.includes(own.waiting.kind)) return run;
    if (needsPerson(own.waiting)) waits ??= { ...run, isWaiting: true };
  }
  return waits;
}

/** A rollout notifies once of a wait, so the outage of a second member may be news. */
function lostMemberOf(rollout: ClusterStatus): string | undefined {
  const { departed, attention, finalizeRefusal, members, refusals } = rollout;
  if (departed !== undefined) return departed[0];
  const isOfOutage =
    finalizeRefusal != null ||
    attention?.kind === 'health' ||
    attention?.kind === 'host-unreachable';
  if (!isOfOutage) return undefined;
  const troubled = members.find(
    ({ report }) => report?.soakProblem != null || report?.waiting?.kind === 'host-unreachable',
  );
  return (troubled ?? refusals.find(({ member }) => member !== null))?.member ?? undefined;
}

function whyStuck({ waiting, members, finalizeRefusal, departed }: ClusterStatus): string | null {
  if (waiting && (departed !== undefined || failedWaits.includes(waiting.kind)))
    return waiting.reason;
  const failed = members.find(({ stage }) => stage === 'failed');
  return failed ? `${failed.member}: ${failed.reason ?? ''}` : (finalizeRefusal?.reason ?? null);
}
