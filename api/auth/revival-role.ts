/**
 * Finds out whether a start or a resume would continue what somebody has abandoned, or may have
 * (AUTH-1). Both requests can do that, so both use this module.
 */
import type { FastifyRequest } from 'fastify';

import type { PlacedReplica } from '../../activities/contract.ts';
import { findInterrupted, outermost, type Wanted } from '../../client/resume/find-interrupted.ts';
import { readSituation } from '../../client/resume/read-situation.ts';
import { askingOnce, type RunSources } from '../../client/resume/run-sources.ts';
import { storedFacts } from '../../client/resume/source-facts.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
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
import { situationOf } from '../../core/situation/situation.ts';
import { storeReader, type ApiContext } from '../context.ts';

type Context = Pick<ApiContext, 'temporal' | 'store'>;

export interface Revived {
  /** The run that the request would start a workflow for, or resume. */
  readonly workflowId: string;
  /** Why the request needs the role `approve`; null if it does not. */
  readonly reason: string | null;
}

interface Continuing extends Wanted {
  /** The clusters of a rollout's start. */
  readonly selection?: Selection;
  readonly isStart: boolean;
  readonly ifInterrupted?: boolean | undefined;
}

/** Returns the run that the request would continue, or null if there is none. */
export async function revivedBy(
  context: Context,
  request: FastifyRequest,
): Promise<Revived | null> {
  const wanted = continuedBy(request);
  if (wanted === null) return null;
  const { workflowId, id, isStart } = wanted;
  const runs = storeReader(context.store);
  const sources = askingOnce(new TemporalSources({ client: context.temporal, runs }));
  if ((await sources.latest(workflowId))?.run === 'running') {
    const reason = await approvalWhileRunning(sources, wanted);
    return reason === null ? null : { workflowId, reason };
  }
  const found = await findInterrupted(sources, wanted);
  if (found !== null) {
    // A start continues only its own run.
    const run = isStart ? { ...found, parent: null, above: null } : found;
    const { approval, next } = await readSituation(sources, run, { isWhole: true });
    const { parent, workflowId: own } = outermost(run);
    const isByParent = wanted.ifInterrupted === true && parent !== null && 'running' in parent;
    // The running parent either continues the run by itself or is held, so the request changes
    // nothing.
    if (isByParent && next?.ifInterrupted !== true)
      return { workflowId: parent.running, reason: null };
    return { workflowId: isByParent ? parent.running : own, reason: approval };
  }
  if (wanted.selection === undefined || (await sources.recall({ subject: workflowId, id }))?.past)
    return null;
  const records = await sources.records(await replicasOf(context, wanted.selection));
  const isOpen = records.some(({ record }) => rolloutIdOf(record?.migrationId ?? '') === id);
  return isOpen
    ? { workflowId, reason: 'only its machines know it, so it may have been abandoned' }
    : null;
}

async function approvalWhileRunning(
  sources: RunSources,
  wanted: Continuing,
): Promise<string | null> {
  const { workflowId: subject, id, isStart, ifInterrupted } = wanted;
  const workflow = await sources.latest(subject);
  if (isStart) {
    // A start waits for a workflow that is still recording its abandon.
    const stored = storedFacts(await sources.recall({ subject, id }), subject);
    const own = workflow?.id === id ? workflow : undefined;
    return situationOf({ subject, runs: [{ subject, workflow: own, stored }] }).approval;
  }
  if (ifInterrupted === true || subject.startsWith('replica/')) return null;
  const run = {
    workflowId: subject,
    id: workflow?.id ?? '',
    accounts: await sources.accounts?.(subject),
  };
  return (await readSituation(sources, run, { isWhole: true })).approval;
}

function continuedBy({ routeOptions, params, query, body }: FastifyRequest): Continuing | null {
  const { url = '' } = routeOptions;
  const given = { ...(params as object), ...(body as object) } as Partial<ReplicaName> & {
    readonly fleet?: string;
    readonly replica?: ReplicaName;
    readonly host?: string;
    readonly migrationId?: string;
    readonly rolloutId?: string;
    readonly selection?: Selection;
    readonly ifInterrupted?: boolean;
  };
  const [, kind, resume] = /^\/v1\/(migrations|clusters|fleets)(\/.*\/resume)?$/.exec(url) ?? [];
  const { cluster = '', member = '', fleet = '', replica = { cluster, member }, host } = given;
  const id = given.migrationId ?? given.rolloutId;
  const isStart = resume === undefined;
  const isPlan = (query as { readonly dryRun?: string }).dryRun === 'true';
  if (kind === undefined || (isStart && (id === undefined || isPlan))) return null;
  const common = { id, isStart, ifInterrupted: given.ifInterrupted };
  if (kind === 'migrations') return { workflowId: replicaWorkflowId(replica), host, ...common };
  const workflowId = kind === 'fleets' ? fleetWorkflowId(fleet) : clusterWorkflowId(cluster);
  const selection = given.selection ?? { clusters: [cluster] };
  return { workflowId, ...common, ...(isStart && { selection }) };
}

async function replicasOf({ store }: Context, selection: Selection): Promise<PlacedReplica[]> {
  const stored = await store.inventories.current();
  return (stored === null ? [] : stillSelected(stored.inventory, selection))
    .flatMap(({ cluster, members }) =>
      members.map(({ member, host }) => ({ replica: { cluster, member }, host })),
    )
    .slice(0, mostRecalledReplicas);
}
