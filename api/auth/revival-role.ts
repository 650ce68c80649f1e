/**
 * Finds out whether a start or a resume would continue what somebody has abandoned, or may have
 * (AUTH-1). Either request can, so both ask here.
 */
import type { FastifyRequest } from 'fastify';

import type { PlacedReplica } from '../../activities/contract.ts';
import {
  findInterrupted,
  hasAbandonedMember,
  outermost,
  whyApproval,
  type Wanted,
} from '../../client/resume/interrupted-runs.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { WorkflowCalls } from '../../client/temporal/workflow-calls.ts';
import { stillSelected } from '../../control/rollouts/outdated-schedule.ts';
import type { Selection } from '../../control/rollouts/rollout-input.ts';
import { mostRecalledReplicas } from '../../control/runs/recall-run.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  replicaWorkflowId,
  rolloutIdOf,
  type ReplicaName,
} from '../../core/ids.ts';
import type { ClusterStatus, FleetStatus } from '../../workflows/messages.ts';
import { storeReader, type ApiContext } from '../context.ts';

type Context = Pick<ApiContext, 'temporal' | 'store'>;

export interface Revived {
  /** The run that the request would start a workflow for, or resume. */
  readonly workflowId: string;
  /** Why that needs the role `approve`; null if it does not. */
  readonly reason: string | null;
}

interface Continuing extends Wanted {
  /** The clusters of a rollout's start. */
  readonly selection?: Selection;
  readonly isStart: boolean;
}

/** Null if the request continues nothing. */
export async function revivedBy(
  context: Context,
  request: FastifyRequest,
): Promise<Revived | null> {
  const wanted = continuedBy(request);
  if (wanted === null) return null;
  const { workflowId, id, isStart } = wanted;
  const sources = new TemporalSources({
    client: context.temporal,
    runs: storeReader(context.store),
  });
  const latest = await sources.latest(workflowId);
  if (latest?.run === 'running') {
    if (isStart) {
      // A start waits for a workflow that is still recording its abandon.
      const { past } = (await sources.recall({ subject: workflowId, id })) ?? {};
      return past?.abandonedBy == null ? null : { workflowId, reason: 'it was abandoned' };
    }
    const hasPart =
      latest.id !== null && (await hasAbandonedPart(context, { workflowId, id: latest.id }));
    return hasPart ? { workflowId, reason: abandonedPart } : null;
  }
  const found = await findInterrupted(sources, wanted);
  if (found !== null) {
    // A start continues only its own run.
    const run = isStart ? { ...found, parent: null } : found;
    const reason =
      whyApproval(run) ??
      ((await hasAbandonedMember(sources, outermost(run))) ? abandonedPart : null);
    return { workflowId: outermost(run).workflowId, reason };
  }
  if (wanted.selection === undefined || (await sources.recall({ subject: workflowId, id }))?.past)
    return null;
  const records = await sources.records(await replicasOf(context, wanted.selection));
  const isOpen = records.some(({ record }) => rolloutIdOf(record?.migrationId ?? '') === id);
  return isOpen
    ? { workflowId, reason: 'only its machines know it, so it may have been abandoned' }
    : null;
}

const abandonedPart = 'a part of it was abandoned';

function continuedBy({ routeOptions, params, query, body }: FastifyRequest): Continuing | null {
  const { url = '' } = routeOptions;
  const given = { ...(params as object), ...(body as object) } as Partial<ReplicaName> & {
    readonly fleet?: string;
    readonly replica?: ReplicaName;
    readonly host?: string;
    readonly migrationId?: string;
    readonly rolloutId?: string;
    readonly selection?: Selection;
  };
  const [, kind, resume] = /^\/v1\/(migrations|clusters|fleets)(\/.*\/resume)?$/.exec(url) ?? [];
  const { cluster = '', member = '', fleet = '', replica = { cluster, member }, host } = given;
  const id = given.migrationId ?? given.rolloutId;
  const isStart = resume === undefined;
  const isPlan = (query as { readonly dryRun?: string }).dryRun === 'true';
  if (kind === undefined || (isStart && (id === undefined || isPlan))) return null;
  if (kind === 'migrations') return { workflowId: replicaWorkflowId(replica), id, host, isStart };
  const workflowId = kind === 'fleets' ? fleetWorkflowId(fleet) : clusterWorkflowId(cluster);
  const selection = given.selection ?? { clusters: [cluster] };
  return { workflowId, id, isStart, ...(isStart && { selection }) };
}

/** A running rollout's resume starts its abandoned clusters and members again. */
async function hasAbandonedPart(
  { temporal, store }: Context,
  { workflowId, id }: { readonly workflowId: string; readonly id: string },
): Promise<boolean> {
  if (workflowId.startsWith('replica/')) return false;
  const calls = new WorkflowCalls({ client: temporal });
  if (workflowId.startsWith('cluster/')) {
    const status = await calls.query<ClusterStatus>(workflowId, 'clusterStatus');
    if (status !== null)
      return status.members.some(
        ({ stage, report }) =>
          stage === 'failed' && report?.outcome === 'abandoned' && report.phase !== 'ended',
      );
  } else {
    const status = await calls.query<FleetStatus>(workflowId, 'fleetStatus');
    if (status?.clusters.some(({ outcome }) => outcome === 'abandoned')) return true;
  }
  const { details } = await storeReader(store).recall({
    subject: workflowId,
    id,
    withDetails: true,
  });
  return details?.hasAbandonedPart === true;
}

async function replicasOf({ store }: Context, selection: Selection): Promise<PlacedReplica[]> {
  const stored = await store.inventories.current();
  return (stored === null ? [] : stillSelected(stored.inventory, selection))
    .flatMap(({ cluster, members }) =>
      members.map(({ member, host }) => ({ replica: { cluster, member }, host })),
    )
    .slice(0, mostRecalledReplicas);
}
