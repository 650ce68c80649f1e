/** Builds the start of the workflow that continues an interrupted rollout (OPS-16). */
import { fail } from '../../core/errors.ts';
import { strictTerms, type WithSiteTerms } from '../../core/migration/overrides.ts';
import { withSafeguards } from '../../core/migration/safeguards.ts';
import type { Signed } from '../../core/signed-orders.ts';
import { subjectText } from '../../core/view/interruption.ts';
import { checkpointSchema, type FleetCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { MigrateClusterRequest, MigrateFleetRequest } from '../../workflows/messages.ts';
import type { InterruptedRun } from './find-interrupted.ts';
import type { RunSources } from './run-sources.ts';

export type Revival =
  | {
      readonly type: 'migrateCluster';
      readonly request: MigrateClusterRequest;
      readonly input: ClusterRollout;
    }
  | {
      readonly type: 'migrateFleet';
      readonly request: MigrateFleetRequest;
      /**
       * The root digest that a signed order for this input covers; null if the store has not
       * answered.
       */
      readonly root: string | null;
    };

/** The argument of a workflow: its request, its checkpoint, or its state before 0.17.0. */
type Argument<Request> = Partial<Request> & {
  readonly state?: {
    readonly request?: Request;
    readonly rollout?: unknown;
    readonly controls?: WithSiteTerms;
  } & Partial<Request>;
};

/**
 * Takes the input from the store. Falls back to Temporal's history if the workflow closed before
 * the store had the input, as in a run of an earlier release.
 * @throws `rollout.needs-start`, `run.store-silent`
 */
export async function revivalOf(sources: RunSources, run: InterruptedRun): Promise<Revival> {
  const isInHistory =
    run.recalled?.kept == null &&
    run.cause !== 'lost' &&
    (await sources.latest(run.workflowId))?.id === run.id;
  const argument: unknown = isInHistory ? await sources.argumentOf(run.workflowId) : {};
  const build = run.workflowId.startsWith('fleet/') ? ofFleet : ofCluster;
  const revival = build(run, argument ?? {});
  if (revival !== null) return revival;
  throw withoutInput(run, 'neither the control store nor Temporal has its input');
}

/** @param reason used only if the store has answered */
export function withoutInput(run: InterruptedRun, reason: string): Error {
  if (run.recalled !== null) return needsStart(run, reason);
  return fail('run.store-silent', { subject: subjectText(run.workflowId) });
}

export function needsStart({ workflowId, id }: InterruptedRun, reason: string): Error {
  return fail('rollout.needs-start', { subject: subjectText(workflowId), id, reason });
}

function ofCluster(
  { id, recalled }: InterruptedRun,
  argument: Argument<MigrateClusterRequest>,
): Revival | null {
  const kept = recalled?.kept ?? checkpointSchema.safeParse(argument).data;
  if (kept?.kind !== 'cluster' || kept.input === null) return ofClusterHistory(argument);
  const { input, snapshot, coordinator, deadlineAtMs, site, signed } = kept;
  const { cluster } = input;
  const rollout: MigrateClusterRequest['rollout'] =
    snapshot === null
      ? { kind: 'given', input }
      : { kind: 'snapshot', snapshot, cluster, rolloutId: id };
  const request = { rollout, coordinator, deadlineAtMs, site, ...(signed && { signed }) };
  return { type: 'migrateCluster', request, input };
}

function ofClusterHistory({ state, ...first }: Argument<MigrateClusterRequest>): Revival | null {
  const { rollout, coordinator = null, deadlineAtMs = null } = state?.request ?? first;
  const { site, signed } = { ...first, ...state, ...state?.controls };
  const input = clusterRolloutSchema.safeParse(
    state?.rollout ?? (rollout?.kind === 'given' && rollout.input),
  ).data;
  if (rollout === undefined || input === undefined) return null;
  const present = rollout.kind === 'given' ? { ...rollout, input } : rollout;
  const request = {
    rollout: present,
    coordinator,
    deadlineAtMs,
    ...(site && { site }),
    ...(signed && { signed }),
  };
  return { type: 'migrateCluster', request, input };
}

function ofFleet(
  run: InterruptedRun,
  {
    state,
    start,
    ...first
  }: Argument<MigrateFleetRequest> & Partial<Pick<FleetCheckpoint, 'start'>>,
): Revival | null {
  const { workflowId, id: rolloutId, recalled } = run;
  const { root = null, ...pinned } = recalled?.details?.pinned ?? {};
  const { snapshot, policy, requestedBy } = { ...(start ?? state?.request ?? first), ...pinned };
  if (snapshot === undefined || policy === undefined || requestedBy === undefined) return null;
  const { site = withSafeguards(strictTerms, {}), signed }: WithSiteTerms & Signed =
    recalled?.kept ?? {
      ...first,
      ...state,
      ...state?.controls,
    };
  const fleet = workflowId.slice('fleet/'.length);
  const request = {
    fleet,
    rolloutId,
    snapshot,
    policy,
    requestedBy,
    site,
    ...(signed && { signed }),
  };
  return { type: 'migrateFleet', request, root };
}
