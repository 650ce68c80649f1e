/**
 * Finds the sources of a cluster's rollout. A repeated start keeps those of the first one, because
 * it is the same rollout even if members have moved since.
 */
import type { HostedReplica } from '../../activities/contract.ts';
import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { sameInstance } from '../../client/current-sources.ts';
import { rolloutDigest } from '../../client/temporal/cluster-client.ts';
import type { DeclaredCluster, DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { hasCode } from '../../core/errors.ts';
import { clusterWorkflowId, replicaText } from '../../core/ids.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { reader, type ApiContext } from '../context.ts';
import { storedClusters } from './replica-placement.ts';
import { rolloutOfRun } from './rollout-of-run.ts';

type Context = Pick<ApiContext, 'temporal' | 'store' | 'clients'>;

/** How many lines of the audit log are searched for an earlier start. */
const recentStarts = 200;

type NamedRollout = Pick<ClusterRollout, 'cluster' | 'rolloutId'>;

export interface EarlierRollout {
  readonly isRunning: boolean;
  readonly members: readonly RolloutMember[];
}

/** Null unless Temporal or the control store has a rollout of the cluster with this id. */
export async function earlierRollout(
  context: Context,
  { cluster, rolloutId }: NamedRollout,
): Promise<EarlierRollout | null> {
  const subject = clusterWorkflowId(cluster);
  const run = await describeWorkflow(context.temporal, subject);
  if (run?.memo?.['rolloutId'] !== rolloutId) {
    const kept = (await context.store.runs.get({ subject, id: rolloutId }))?.run;
    return kept?.kind === 'cluster' ? { isRunning: false, members: kept.input.members } : null;
  }
  const rollout = await rolloutOfRun(context, run);
  return rollout && { isRunning: run.closeTime === undefined, members: rollout.members };
}

export function storedMember(
  earlier: EarlierRollout | null,
  { member, host }: DeclaredMember,
): RolloutMember | undefined {
  return earlier?.members.find((one) => one.member === member && one.host === host);
}

/** The members of an unlimited caller's start, whose new sources come from the inventory. */
export async function declaredMembers(
  context: Context,
  named: NamedRollout,
): Promise<DeclaredMember[]> {
  const earlier = await earlierRollout(context, named);
  const declared = (await storedClusters(context)).find(({ cluster }) => cluster === named.cluster);
  return (declared?.members ?? []).map((one) => ({
    ...one,
    source: (storedMember(earlier, one) ?? one).source,
  }));
}

/**
 * Whether the audit log has a start of this rollout with the inventory's sources. Before 0.12.0,
 * nothing else tells the source of a finalized member once the rollout's workflow is lost.
 */
export async function wasStartedAsDeclared(
  { store }: Context,
  inventory: readonly DeclaredCluster[],
  { cluster, rolloutId, policy }: Pick<ClusterRollout, 'cluster' | 'rolloutId' | 'policy'>,
): Promise<boolean> {
  const starts = { action: 'cluster.start', subject: clusterWorkflowId(cluster) };
  const lines = await store.audit.page({ ...starts, newestFirst: true, limit: recentStarts });
  const audited = lines.flatMap(({ digests, outcome }) => (outcome === 'done' ? digests : []));
  try {
    return clusterRollouts(families, {
      inventory: { version: 1, clusters: inventory.filter((one) => one.cluster === cluster) },
      policy,
      name: { rolloutId, requestedBy: reader },
    }).some((rollout) => audited.includes(rolloutDigest(rollout)));
  } catch (error) {
    if (hasCode(error, 'rollout.invalid')) return false;
    throw error;
  }
}

/**
 * A member's source by its machine's record, because a limited caller cannot update the inventory.
 * An open migration may still roll back, so its source counts.
 */
export function recordedSource(
  cluster: string,
  { member, source }: DeclaredMember,
  records: readonly HostedReplica[],
): InstanceUris {
  const name = replicaText({ cluster, member });
  const record = records.find(({ replica }) => replicaText(replica) === name);
  const recorded = record?.input?.source ?? record?.uris ?? source;
  // The inventory's URIs may have options.
  return sameInstance(families, source, recorded) ? source : recorded;
}
