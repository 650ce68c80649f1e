/** Reads what the control store knows of a run, for a workflow or a client that continues it. */
import type { Decision } from '../../core/decisions/decision.ts';
import { concerning, type Ledger } from '../../core/decisions/ledger.ts';
import { hasCode } from '../../core/errors.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  parseReplica,
  runIdOf,
  type ReplicaName,
} from '../../core/ids.ts';
import type { RunFreeze } from '../../core/migration/freezes.ts';
import { firstDifference, rolloutDifference } from '../../core/migration/input-difference.ts';
import type { KeptCluster, KeptRun } from '../../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ReportTotals } from '../../schemas/http/report.ts';
import { rolloutDigest } from '../../schemas/input-digest.ts';
import { rolloutPolicySchema, type RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { restoreAction } from '../audit/audit-chain.ts';
import { freezesOf, type FreezeScope } from '../freezes/freeze-coverage.ts';
import { pinnedClusters } from '../rollouts/outdated-schedule.ts';
import { ClusterTree } from '../signing/membership.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { RunName } from './kept-run-table.ts';
import { machineIn, pastActions, policyIn, runPasts, type RunPast } from './run-past.ts';
import { readDecisions } from './stored-decisions.ts';

export interface RecallRequest {
  readonly subject: string;
  /** By default, the subject's newest run. */
  readonly id?: string | undefined;
  /** The input of a cluster's start, to be compared with the stored one. */
  readonly input?: ClusterRollout | undefined;
  /** Adds {@link Recalled.details}, which a workflow does not need. */
  readonly withDetails?: boolean | undefined;
  /** The workflow id of a cluster's fleet, whose decisions also apply to the cluster. */
  readonly fleet?: string | null | undefined;
  /** Only {@link Recalled.decisions} is wanted. */
  readonly onlyHolds?: boolean | undefined;
  /** With `onlyHolds`, adds {@link Recalled.freezes}. */
  readonly freezesOf?: FreezeScope | undefined;
}

export interface PlacedReplica {
  readonly replica: ReplicaName;
  readonly host: string;
}

export interface Recalled {
  /** Null if no workflow of the run has written to the audit log. */
  readonly past: RunPast | null;
  readonly kept: KeptRun | null;
  /** The version of the kept run. The next write must use a higher version. */
  readonly version: number;
  /**
   * How the request's input differs from the stored input; null if the request may continue the
   * run.
   */
  readonly difference: string | null;
  /** The fleet whose unfinished rollout has this cluster and this id. */
  readonly fleet: {
    readonly name: string;
    readonly members: ClusterRollout['members'];
    /** The fleet has recorded the cluster's end, or has skipped it. */
    readonly hasResult: boolean;
  } | null;
  /**
   * The decisions about the run, its parents and a cluster's members. With `withDetails`, also
   * those about a fleet's parts.
   */
  readonly decisions: Ledger;
  /** The current and future freezes of the request's clusters. Absent if there are none. */
  readonly freezes?: readonly RunFreeze[];
  /** The store's clock, by which freezes begin and end. Only with `freezesOf`, from 0.16.0. */
  readonly nowMs?: number;
  readonly details?: RunDetails;
}

export interface RunDetails {
  /** The store was restored after the run started, so it may have lost decisions. */
  readonly isRestored: boolean;
  /** The replicas that the run may have stopped, the likely ones first. */
  readonly replicas: readonly PlacedReplica[];
  /** The number of a fleet's clusters by outcome, plus the keys `open` and `total`. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The totals of a fleet's report. */
  readonly totals?: ReportTotals | undefined;
  /** A fleet's input. `root` is what its signed order covers. */
  readonly pinned?: {
    readonly snapshot: string;
    readonly policy: RolloutPolicy;
    readonly requestedBy: string;
    readonly root: string;
  };
}

/** Bounds the answer, and the number of agents that one status asks. */
export const mostRecalledReplicas = 300;

export async function recallRun(store: ControlStore, request: RecallRequest): Promise<Recalled> {
  const { subject, input, withDetails } = request;
  if (request.onlyHolds === true) {
    const decisions = await decisionsOf(store, { ...request, id: request.id ?? '' });
    const freezes = request.freezesOf && (await freezesOf(store, request.freezesOf));
    const unread = { past: null, kept: null, version: 0, difference: null, fleet: null };
    const clock = freezes && { nowMs: await store.freezes.now() };
    return { ...unread, decisions, ...(freezes?.length && { freezes }), ...clock };
  }
  const past = await pastOf(store, request);
  const id = request.id ?? past?.id ?? '';
  const { run: kept = null, version = 0 } = (await store.runs.get({ subject, id })) ?? {};
  const [kind, name = ''] = subject.split('/');
  const inFleet = kind === 'cluster' ? await fleetOf(store, name, id) : null;
  const stored = [kept?.kind === 'cluster' ? kept.input : null, inFleet?.pinned];
  const known = { subject, id, past, kept };
  const { open = [], ...details } = withDetails === true ? await detailsOf(store, known) : {};
  return {
    past,
    kept,
    version,
    difference: input === undefined ? null : differenceOf(input, stored, past),
    fleet: inFleet && {
      name: inFleet.name,
      members: inFleet.pinned.members,
      hasResult: inFleet.hasResult,
    },
    decisions: await decisionsOf(store, { ...request, id }, open),
    ...('replicas' in details && { details }),
  };
}

/** @param open the clusters of a fleet whose decisions are wanted too */
async function decisionsOf(
  store: ControlStore,
  { subject, id, fleet: given }: RunName & Pick<RecallRequest, 'fleet'>,
  open: readonly string[] = [],
): Promise<Ledger> {
  const runId = runIdOf({ subject, id });
  if (subject.startsWith('fleet/')) return readDecisions(store, runId, [subject, ...open]);
  const [kind, name = ''] = subject.split('/');
  const cluster = clusterWorkflowId(name);
  const { run = null } = (await store.runs.get({ subject: cluster, id: runId })) ?? {};
  // A client may identify a member's run by the id of its rollout, so this is a single migration
  // only if no such rollout is stored.
  if (kind === 'replica' && runId === id && run === null)
    return readDecisions(store, runId, [subject]);
  const fleet = given === undefined && run?.kind === 'cluster' ? run.coordinator : given;
  const all = await readDecisions(store, runId, fleet == null ? [cluster] : [cluster, fleet]);
  const ledger = kind === 'replica' ? concerning(all, subject) : all;
  const isFleets = (one: Decision): boolean => one.subject === fleet && one.kind !== 'lifted';
  if (fleet == null || !ledger.some(isFleets)) return ledger;
  // A cluster that its fleet has skipped no longer follows that fleet.
  const asked = { fleet: fleet.slice('fleet/'.length), rolloutId: runId, clusters: [name] };
  const hasLeft = (await store.rollouts.results(asked)).length > 0;
  return hasLeft ? ledger.filter((one) => !isFleets(one)) : ledger;
}

async function pastOf(
  store: ControlStore,
  { subject, id }: Pick<RecallRequest, 'subject' | 'id'>,
): Promise<RunPast | null> {
  const pasts = runPasts(await store.audit.latest({ subject, actions: pastActions }));
  return pasts.find((one) => one.id === (id ?? one.id)) ?? null;
}

/**
 * Compares the input with the stored input. The run's first input is always accepted, because a
 * worker can replace the kept input but cannot replace an audit line. For a rollout that an earlier
 * release ran, only the policy can be compared.
 */
function differenceOf(
  input: ClusterRollout,
  inputs: readonly (ClusterRollout | null | undefined)[],
  past: RunPast | null,
): string | null {
  if (past?.firstDigest === rolloutDigest(input)) return null;
  const [stored] = inputs.filter((one) => one != null);
  if (stored !== undefined) return rolloutDifference(stored, input);
  const policy = past === null ? undefined : rolloutPolicySchema.safeParse(policyIn(past)).data;
  return policy === undefined ? null : firstDifference(policy, input.policy, 'policy');
}

async function fleetOf(store: ControlStore, cluster: string, rolloutId: string) {
  for (const fleet of await store.rollouts.fleetsOf({ cluster, rolloutId })) {
    const past = await pastOf(store, { subject: fleetWorkflowId(fleet), id: rolloutId });
    const snapshot = await store.rollouts.pinned({ fleet, rolloutId });
    if (snapshot === null || past?.endedMs != null) continue;
    const pinned = await store.snapshots.cluster({ snapshot, cluster });
    const results = await store.rollouts.results({ fleet, rolloutId, clusters: [cluster] });
    return { name: fleet, pinned, hasResult: results.length > 0 };
  }
  return null;
}

type Known = RunName & Pick<Recalled, 'past' | 'kept'>;

async function detailsOf(store: ControlStore, known: Known): Promise<RunDetails & OwnDetails> {
  const { subject, past } = known;
  const after = past?.startSeq ?? 0;
  const restores = await store.audit.page({
    subject: 'store',
    action: restoreAction,
    after,
    limit: 1,
  });
  const [kind] = subject.split('/');
  const of = kind === 'fleet' ? ofFleet : kind === 'cluster' ? ofCluster : ofReplica;
  return { isRestored: restores.length > 0, ...(await of(store, known)) };
}

interface OwnDetails extends Pick<RunDetails, 'replicas' | 'counts' | 'totals' | 'pinned'> {
  /** The workflow ids of a fleet's clusters that have begun and not ended. */
  readonly open?: readonly string[];
}

async function ofReplica(store: ControlStore, { subject, past }: Known): Promise<OwnDetails> {
  const replica = parseReplica(subject.slice('replica/'.length));
  const { kept } = await recallRun(store, { subject: clusterWorkflowId(replica.cluster) });
  const { clusters = [] } = (await store.inventories.current())?.inventory ?? {};
  const members = [
    ...(kept?.kind === 'cluster' ? kept.input.members : []),
    ...(clusters.find(({ cluster }) => cluster === replica.cluster)?.members ?? []),
  ];
  const hosts = new Set([
    ...(past === null ? [] : [past.host ?? machineIn(past) ?? []].flat()),
    ...members.filter(({ member }) => member === replica.member).map(({ host }) => host),
  ]);
  return { replicas: [...hosts].map((host) => ({ replica, host })) };
}

async function ofCluster(_store: ControlStore, { kept }: Known): Promise<OwnDetails> {
  return { replicas: kept?.kind === 'cluster' ? replicasOf(kept) : [] };
}

async function ofFleet(
  store: ControlStore,
  { subject, id: rolloutId, past }: Known,
): Promise<OwnDetails> {
  const fleet = subject.slice('fleet/'.length);
  const snapshot = await store.rollouts.pinned({ fleet, rolloutId });
  const info = snapshot === null ? null : await store.snapshots.info(snapshot).catch(unlessUnknown);
  if (snapshot === null || info === null) return { replicas: [] };
  const { policy, requestedBy } = info;
  const clusters = await pinnedClusters(store, snapshot);
  const { root } = new ClusterTree(clusters.map((one) => ({ ...one, policy })));
  const begun = (await store.runs.withId(rolloutId)).flatMap(({ run }) =>
    run?.kind === 'cluster' && run.coordinator === subject ? run : [],
  );
  const names = clusters.map(({ cluster }) => cluster);
  const results = await store.rollouts.results({ fleet, rolloutId, clusters: names });
  const ended = new Set(results.map(({ cluster }) => cluster));
  const open = begun
    .filter(({ input }) => !ended.has(input.cluster))
    .toSorted((a, b) => Number(b.isMoving) - Number(a.isMoving));
  const counts: Record<string, number> = { total: clusters.length, open: open.length };
  for (const { outcome } of results) counts[outcome] = (counts[outcome] ?? 0) + 1;
  const reports = past?.outcome === undefined ? [] : await store.reports.summaries(subject);
  return {
    counts,
    totals: reports.find(({ id }) => id === rolloutId)?.totals,
    open: open.map(({ input }) => clusterWorkflowId(input.cluster)),
    replicas: open.flatMap(replicasOf).slice(0, mostRecalledReplicas),
    pinned: { snapshot, policy, requestedBy, root },
  };
}

function replicasOf({ input: { cluster, members }, skipped }: KeptCluster): PlacedReplica[] {
  return members
    .filter(({ member }) => skipped.every((one) => one.member !== member))
    .map(({ member, host }) => ({ replica: { cluster, member }, host }));
}

function unlessUnknown(error: unknown): null {
  if (hasCode(error, 'snapshot.unknown')) return null;
  throw error;
}
