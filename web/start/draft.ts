/** What the form holds, and the requests that it stands for. The server checks all of it again. */
import type { Role } from '../../core/roles.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { bareSecondsOf, bytesOf, bytesPerSecondOf } from '../../core/text/written-amounts.ts';
import type { Schemas } from '../api.ts';
import { ownTimeZone } from '../clock.ts';

export type Cluster = Schemas['DeclaredInventory']['clusters'][number];

export const kinds = ['replica', 'cluster', 'fleet', 'schedule'] as const;
export type Kind = (typeof kinds)[number];

export type Approval = 'none' | 'per-cluster' | 'per-wave';

export interface Draft {
  readonly kind: Kind;
  readonly cluster: string;
  readonly member: string;
  readonly fleet: string;
  /** `env=prod`; empty for all clusters. */
  readonly label: string;
  readonly excluded: readonly string[];
  readonly schedule: string;
  readonly followInventory: boolean;
  readonly cron: string;
  readonly timeZone: string;
  readonly change: 'move' | 'in-place' | 'compact' | 'binary';
  /** Of a compaction: a size, a share, or `none`. */
  readonly threshold: string;
  readonly family: string;
  /** Null while it follows the family. */
  readonly target: string | null;
  /** Null until it is chosen. See {@link approvalOf}. */
  readonly approval: Approval | null;
  readonly finalize: 'manual' | 'per-cluster';
  readonly onFailure: 'hold' | 'rollback-replica' | 'rollback-cluster';
  readonly soak: string;
  readonly throttle: string;
  readonly deleteSource: boolean;
  readonly waves: string;
  readonly failureBudget: string;
  readonly atOnce: string;
  readonly perMachine: string;
  readonly hasWindow: boolean;
  readonly windowFrom: string;
  readonly windowTo: string;
  readonly reason: string;
}

/** @param names of the page's address: the kind, a cluster, a member */
export function firstDraft(names: readonly string[], clusters: readonly Cluster[]): Draft {
  const kind = kinds.find((one) => one === names[0]) ?? 'cluster';
  // A name that the inventory lacks stays, and the form says so.
  const cluster = names[1] || (clusters[0]?.cluster ?? '');
  const members = clusters.find((one) => one.cluster === cluster)?.members;
  return {
    kind,
    cluster,
    member: names[2] || (members?.[0]?.member ?? ''),
    fleet: '',
    label: '',
    excluded: [],
    schedule: '',
    followInventory: false,
    cron: '0 22 * * sat',
    timeZone: ownTimeZone,
    change: 'move',
    threshold: 'none',
    family: 'rocksdb',
    target: null,
    approval: null,
    finalize: 'manual',
    onFailure: 'hold',
    soak: '1h',
    throttle: 'none',
    deleteSource: false,
    waves: '1, 10%, 100%',
    failureBudget: '0',
    atOnce: '10',
    perMachine: '1',
    hasWindow: false,
    windowFrom: '22:00',
    windowTo: '04:00',
    reason: '',
  };
}

/** The chosen approval, wherever the kind has it. */
export function approvalOf({ kind, approval }: Draft): Approval {
  const wanted = approval ?? 'per-wave';
  return wanted === 'per-wave' && !isOfMany(kind) ? 'per-cluster' : wanted;
}

export function isOfMany(kind: Kind): boolean {
  return kind === 'fleet' || kind === 'schedule';
}

export function labelsOf({ labels }: Cluster): string[] {
  return Object.entries(labels).map(([name, value]) => `${name}=${value}`);
}

/** Those that have the draft's label. */
export function candidatesOf({ label }: Draft, clusters: readonly Cluster[]): Cluster[] {
  return clusters.filter((one) => label === '' || labelsOf(one).includes(label));
}

export function selectedOf(draft: Draft, clusters: readonly Cluster[]): Cluster[] {
  if (!isOfMany(draft.kind)) return clusters.filter(({ cluster }) => cluster === draft.cluster);
  return candidatesOf(draft, clusters).filter(({ cluster }) => !draft.excluded.includes(cluster));
}

export function isInInventory(draft: Draft, clusters: readonly Cluster[]): boolean {
  const [first] = selectedOf(draft, clusters);
  const hasMember = first?.members.some(({ member }) => member === draft.member) === true;
  return draft.kind === 'replica' ? hasMember : first !== undefined;
}

/** With placeholders; null if the storage keeps its family and path. */
export function targetOf({ change, family, target }: Draft): string | null {
  if (change === 'in-place') return `${family}://{path}`;
  return change === 'move' ? (target ?? `${family}://{path}-${family}`) : null;
}

export function rolloutPolicyOf(draft: Draft) {
  const { kind, change, finalize, onFailure, deleteSource } = draft;
  const [timeZone, threshold] = [draft.timeZone.trim(), draft.threshold.trim()];
  const window = { from: draft.windowFrom, to: draft.windowTo, timeZone };
  const minReclaimable = threshold.endsWith('%') ? threshold : bytesOf(threshold);
  const shareOf = (text: string) => (text.includes('%') ? text.trim() : Number(text));
  return {
    shape: change === 'binary' ? 'binary' : 'storage',
    target: targetOf(draft),
    ...(change === 'compact' && { compact: true }),
    ...(change === 'compact' && minReclaimable !== null && { minReclaimable }),
    approval: approvalOf(draft),
    finalize,
    onFailure,
    soakSeconds: bareSecondsOf(draft.soak.trim()) ?? 0,
    deadlineSeconds: null,
    windows: draft.hasWindow ? [window] : [],
    replica: { bytesPerSecond: bytesPerSecondOf(draft.throttle), deleteSource },
    ...(isOfMany(kind) && {
      waves: draft.waves.split(',').map((text) => ({ clusters: shareOf(text) })),
      failureBudget: shareOf(draft.failureBudget),
      concurrency: { clusters: Number(draft.atOnce), perMachine: Number(draft.perMachine) },
    }),
  };
}

/** A single migration takes no placeholders, so they are filled in here. */
export function migrationOf(draft: Draft, clusters: readonly Cluster[]) {
  const { cluster, member, change } = draft;
  const declared = selectedOf(draft, clusters)[0]?.members.find((one) => one.member === member);
  if (declared === undefined) throw new Error(`the inventory has no ${cluster}/${member}`);
  const { host, agentId, source } = declared;
  const path = instanceText(source).replace(/^[^:]*:\/\/|\?.*$/g, '');
  const names: Record<string, string> = { cluster, member, host, path };
  const target = targetOf(draft)?.replaceAll(
    /\{(\w+)\}/g,
    (all, name: string) => names[name] ?? all,
  );
  const { soakSeconds, replica } = rolloutPolicyOf(draft);
  return {
    replica: { cluster, member },
    host,
    agentId,
    source,
    target: target ?? source,
    mode: change === 'binary' ? 'binary' : null,
    policy: {
      approval: draft.approval === 'none' ? 'none' : 'manual',
      finalize: draft.finalize === 'manual' ? 'manual' : 'auto',
      soakSeconds,
      ...replica,
      ...(change === 'compact' && { compact: true }),
    },
  };
}

/** What was chosen, so that a schedule can select again. Only an exclusion needs the names. */
function selectionOf(draft: Draft, clusters: readonly Cluster[]): object {
  const [name = '', ...value] = draft.label.split('=');
  const names = selectedOf(draft, clusters).map(({ cluster }) => cluster);
  return {
    ...(names.length < candidatesOf(draft, clusters).length && { clusters: names }),
    ...(draft.label !== '' && { labels: { [name]: value.join('=') } }),
  };
}

export interface StartRequest {
  readonly path: string;
  /** Takes the same body, and changes nothing. */
  readonly planPath: string;
  readonly body: object;
  /** The least role that may send it (docs/reference/api.md). */
  readonly role: Role;
}

export function requestOf(draft: Draft, clusters: readonly Cluster[]): StartRequest {
  const { kind, cluster, followInventory } = draft;
  const [fleet, schedule, timeZone] = [draft.fleet, draft.schedule, draft.timeZone].map((text) =>
    text.trim(),
  );
  // A fleet's start approves its first wave, and a single upgrade of a program approves itself.
  const isUpgrade = kind === 'replica' && draft.change === 'binary';
  const role = approvalOf(draft) === 'per-cluster' && !isUpgrade ? 'operate' : 'approve';
  const to = (path: string, body: object): StartRequest => {
    return { path, planPath: `${path}?dryRun=true`, body, role };
  };
  if (kind === 'replica') return to('/v1/migrations', migrationOf(draft, clusters));
  const policy = rolloutPolicyOf(draft);
  if (kind === 'cluster') return to('/v1/clusters', { cluster, policy });
  const selection = selectionOf(draft, clusters);
  if (kind === 'fleet') return to('/v1/fleets', { fleet, policy, selection });
  const body = {
    schedule,
    fleet,
    when: { cron: [draft.cron] },
    timeZone,
    followInventory,
    policy,
    selection,
  };
  return { path: '/v1/schedules', planPath: '/v1/schedule-plans', body, role: 'admin' };
}
