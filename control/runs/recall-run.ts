/** Reads what the control store knows of a run, for a workflow or a client that continues it. */
import { hasCode } from '../../core/errors.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  parseReplica,
  type ReplicaName,
} from '../../core/ids.ts';
import type { RunFreeze } from '../../core/migration/freezes.ts';
import { authored, unknownAuthor, withHold, type KeptHold } from '../../core/migration/holds.ts';
import { firstDifference, rolloutDifference } from '../../core/migration/input-difference.ts';
import type { Account } from '../../core/situation/answers.ts';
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
import {
  fleetHoldsToTake,
  hasKeptAny,
  holdsToTake,
  keepActions,
  readKeptHolds,
  runOfLine,
} from './kept-holds.ts';
import type { RunName } from './kept-run-table.ts';
import { machineIn, pastActions, policyIn, runPasts, type RunPast } from './run-past.ts';

export interface RecallRequest {
  readonly subject: string;
  /** By default, the subject's newest run. */
  readonly id?: string | undefined;
  /** The input of a cluster's start, to be compared with the stored one. */
  readonly input?: ClusterRollout | undefined;
  /** Adds {@link Recalled.details}, which a workflow does not need. */
  readonly withDetails?: boolean | undefined;
  /** The workflow id of a cluster's fleet, whose kept holds apply to it too. */
  readonly fleet?: string | null | undefined;
  /** Only {@link Recalled.keptHolds} is wanted. */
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
  /** The next version must be higher. */
  readonly version: number;
  /** How the request's input differs from the stored one; null if it may continue the run. */
  readonly difference: string | null;
  /** The fleet whose unfinished rollout has this cluster and this id. */
  readonly fleet: {
    readonly name: string;
    readonly members: ClusterRollout['members'];
    /** The fleet has recorded the cluster's end, or has skipped it. */
    readonly hasResult: boolean;
    /** A kept hold of the fleet may have been passed on to the cluster's members. */
    readonly wasHeld?: boolean;
  } | null;
  /** The kept holds that the run's workflow has to take. */
  readonly keptHolds?: readonly KeptHold[];
  /** The standing and the coming freezes of the request's clusters. Absent if there are none. */
  readonly freezes?: readonly RunFreeze[];
  /** The store's clock, by which freezes begin and end. Only with `freezesOf`, from 0.16.0. */
  readonly nowMs?: number;
  readonly details?: RunDetails;
}

export interface RunDetails {
  /** The store was restored since the run's start, so it may have lost decisions. */
  readonly isRestored: boolean;
  /** The last accounts of the run's parts. */
  readonly parts?: readonly Account[];
  /** The pauses that the store keeps for the run's parts. */
  readonly keptParts?: readonly { readonly subject: string; readonly holds: readonly KeptHold[] }[];
  /** The replicas that the run may have stopped, the likely ones first. */
  readonly replicas: readonly PlacedReplica[];
  /** How many of a fleet's clusters have each outcome, are `open`, and are in the `total`. */
  readonly counts?: Readonly<Record<string, number>>;
  /** Those of a fleet's report. */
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
    const keptHolds = await keptHoldsOf(store, { ...request, id: request.id ?? '' });
    const freezes = request.freezesOf && (await freezesOf(store, request.freezesOf));
    const unread = { past: null, kept: null, version: 0, difference: null, fleet: null };
    const clock = freezes && { nowMs: await store.freezes.now() };
    return { ...unread, keptHolds, ...(freezes?.length && { freezes }), ...clock };
  }
  const past = await pastOf(store, request);
  const id = request.id ?? past?.id ?? '';
  const { run: kept = null, version = 0 } = (await store.runs.get({ subject, id })) ?? {};
  const [kind, name = ''] = subject.split('/');
  const inFleet = kind === 'cluster' ? await fleetOf(store, name, id) : null;
  const stored = [kept?.kind === 'cluster' ? kept.input : null, inFleet?.pinned];
  return {
    past,
    kept,
    version,
    difference: input === undefined ? null : differenceOf(input, stored, past),
    fleet: inFleet && {
      name: inFleet.name,
      members: inFleet.pinned.members,
      hasResult: inFleet.hasResult,
      wasHeld: await hasKeptAny(store, { subject: fleetWorkflowId(inFleet.name), id }),
    },
    keptHolds: await keptHoldsOf(store, { ...request, id }),
    ...(withDetails === true && {
      details: await detailsOf(store, { subject, id, past, kept, version }),
    }),
  };
}

async function keptHoldsOf(
  store: ControlStore,
  { subject, id, fleet, onlyHolds }: RunName & Pick<RecallRequest, 'fleet' | 'onlyHolds'>,
): Promise<KeptHold[]> {
  const own = await holdsToTake(store, { subject, id });
  const passedOn =
    fleet == null ? [] : await fleetHoldsToTake(store, { subject, id }, fleet, onlyHolds);
  if (fleet == null || passedOn.length === 0) return own;
  const clusters = [subject.slice('cluster/'.length)];
  const asked = { fleet: fleet.slice('fleet/'.length), rolloutId: id, clusters };
  const isSkipped = (await store.rollouts.results(asked)).length > 0;
  return isSkipped ? own : [...own, ...passedOn];
}

/** Its holds include the kept ones that no workflow has taken yet. */
async function pastOf(
  store: ControlStore,
  { subject, id }: Pick<RecallRequest, 'subject' | 'id'>,
): Promise<RunPast | null> {
  const pasts = runPasts(await store.audit.latest({ subject, actions: pastActions }));
  const past = pasts.find((one) => one.id === (id ?? one.id)) ?? null;
  if (past === null || past.endedMs !== null) return past;
  const holds = (await readKeptHolds(store, { subject, id: past.id }))
    .filter(({ isTaken }) => !isTaken)
    .map(({ hold }) => ({ kind: hold.kind, ...authored(hold, hold.atMs) }))
    .reduce(withHold, past.holds ?? []);
  return { ...past, holds, hold: holds[0] ?? null };
}

/**
 * The first input always passes, because a worker can replace the kept one but no audit line. Of a
 * rollout that an earlier release ran, only the policy can be compared.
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

type Known = RunName & Pick<Recalled, 'past' | 'kept' | 'version'>;

async function detailsOf(store: ControlStore, known: Known): Promise<RunDetails> {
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
  const details = await of(store, known);
  const keptParts = kind === 'replica' ? [] : await keptPartsOf(store, known);
  return { isRestored: restores.length > 0, keptParts, ...details };
}

async function keptPartsOf(
  store: ControlStore,
  { subject, id, past }: Known,
): Promise<NonNullable<RunDetails['keptParts']>> {
  const below = subject.startsWith('cluster/') && {
    subject: subject.replace('cluster', 'replica'),
  };
  const request = { ...below, action: keepActions.paused, after: past?.startSeq ?? 0 };
  const lines = await store.audit.page({ ...request, limit: mostRecalledReplicas });
  const held = lines.filter(
    (line) => runOfLine(line).id === id && !line.subject.startsWith('fleet/'),
  );
  const parts = [];
  for (const part of new Set(held.map((line) => line.subject))) {
    const standing = await readKeptHolds(store, { subject: part, id });
    parts.push({ subject: part, holds: standing.map(({ hold }) => hold) });
  }
  return parts;
}

type OwnDetails = Pick<RunDetails, 'parts' | 'replicas' | 'counts' | 'totals' | 'pinned'>;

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
  return { parts: [], replicas: [...hosts].map((host) => ({ replica, host })) };
}

async function ofCluster(store: ControlStore, known: Known): Promise<OwnDetails> {
  const { past, kept, version } = known;
  if (kept?.kind !== 'cluster') return { parts: [], replicas: [] };
  const accounts = await accountsOf(store, past, [{ ...kept, storedMs: version }]);
  const parts = accounts.filter(({ subject }) => subject !== known.subject);
  return { parts, replicas: replicasOf(kept) };
}

async function ofFleet(
  store: ControlStore,
  { subject, id: rolloutId, past }: Known,
): Promise<OwnDetails> {
  const fleet = subject.slice('fleet/'.length);
  const snapshot = await store.rollouts.pinned({ fleet, rolloutId });
  const info = snapshot === null ? null : await store.snapshots.info(snapshot).catch(unlessUnknown);
  if (snapshot === null || info === null) return { parts: [], replicas: [] };
  const { policy, requestedBy } = info;
  const clusters = await pinnedClusters(store, snapshot);
  const { root } = new ClusterTree(clusters.map((one) => ({ ...one, policy })));
  const begun = (await store.runs.withId(rolloutId)).flatMap(({ run, version }) =>
    run?.kind === 'cluster' && run.coordinator === subject ? { ...run, storedMs: version } : [],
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
    parts: await accountsOf(store, past, open),
    replicas: open.flatMap(replicasOf).slice(0, mostRecalledReplicas),
    pinned: { snapshot, policy, requestedBy, root },
  };
}

/** What the clusters have stored, and the abandons that the API has accepted for members since. */
async function accountsOf(
  store: ControlStore,
  past: RunPast | null,
  clusters: readonly (KeptCluster & { readonly storedMs: number })[],
): Promise<Account[]> {
  // The log is indexed by subject. Without one, `orphans` would scan it for each cluster.
  const [only] = clusters.length === 1 ? clusters : [];
  const below = only && { subject: `replica/${only.input.cluster}` };
  const request = {
    ...below,
    action: 'migration.abandon',
    after: past?.startSeq ?? 0,
    limit: 1000,
  };
  const lines = (await store.audit.page(request)).filter(({ outcome }) => outcome === 'done');
  const accounts: Account[] = [];
  for (const one of clusters) {
    accounts.push(...(one.accounts ?? (await accountsBefore13(store, one))));
    for (const { subject, at, by, reason } of lines) {
      if (subject.startsWith(`replica/${one.input.cluster}/`) && Date.parse(at) > one.storedMs)
        accounts.push({ subject, abandon: authored({ by, reason }, Date.parse(at)) });
    }
  }
  return accounts
    .toSorted((a, b) => Number(!a.abandon) - Number(!b.abandon))
    .slice(0, mostRecalledReplicas);
}

/** 0.12.0 stored only whether anything was abandoned. */
async function accountsBefore13(store: ControlStore, stored: KeptCluster): Promise<Account[]> {
  const { cluster, rolloutId: id } = stored.input;
  const subject = clusterWorkflowId(cluster);
  const { holds = [], abandon } = (await pastOf(store, { subject, id })) ?? {};
  const member = { subject: `replica/${cluster}/<member>`, abandon: unknownAuthor };
  return [
    ...(holds.length > 0 || abandon ? [{ subject, holds, abandon }] : []),
    ...(stored.hasAbandon && !abandon ? [member] : []),
  ];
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
