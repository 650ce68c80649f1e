/**
 * The last report of each cluster of a fleet that has begun and not ended. A run that continues as
 * new passes these clusters on in compact form, since thousands may be in their soak.
 */
import type { Account } from '../../core/situation/answers.ts';
import { without } from '../../core/without.ts';
import type {
  ClusterOrder,
  ClusterReport,
  ClusterStage,
  Reasoned,
  SentClusterReport,
} from '../messages.ts';
import type { Unsigned } from '../shared/children.ts';

export type Standing =
  /**
   * The cluster is in progress. It occupies a slot on each of its machines, and one of the fleet's
   * slots.
   */
  | 'under-way'
  /**
   * The cluster waits for a slot, before its second step, after a restart, or together with its
   * wave's approval.
   */
  | 'between-steps'
  | 'soaking'
  /** The cluster has soaked for as long as the policy requires. */
  | 'soaked'
  /** The cluster is paused until an operator has decided. */
  | 'failed'
  /** The cluster waits for another rollout that owns it. */
  | 'foreign'
  /** The cluster's result is being recorded. */
  | 'ended';

export type Order =
  | Unsigned<ClusterOrder, 'operationId' | 'by'>
  /** Sent as a separate signal, because the fleet does not track that cluster. */
  | { readonly order: 'unfollowed'; readonly rolloutId: string };

/** A pause, or a wait for another rollout (attention.ts). */
export interface Stall {
  readonly sinceMs: number;
  readonly isNotified?: true;
}

export class FleetCluster {
  readonly position: number;
  readonly cluster: string;
  hosts: readonly string[];
  /**
   * The cluster's position in the order of this fleet's starts. A rollback uses the reverse order.
   */
  readonly begun: number;
  standing: Standing = 'under-way';
  /**
   * The cluster counts against the failure budget until it soaks, or until an operator skips it.
   */
  counts = false;
  /** The cluster is to be started or resumed once its slots are free. */
  retry = false;
  /** The cluster's workflow is not running, so it needs a start rather than a signal. */
  absent = false;
  /** The cluster's workflow is gone, and may have left a member stopped. */
  mayBeDown?: true | undefined;
  /** The cluster was found before its wave was approved, and has not been sent the approval. */
  isUnapproved?: true | undefined;
  /** The fleet is rolling the cluster back. */
  rollingBack = false;
  /** The cluster was ordered to finalize together with its wave. */
  finalizes = false;
  /**
   * Set if an operator has requested a finalize. Says whether the cluster's current workflow was
   * sent the order.
   */
  finalize?: 'unsent' | 'sent' | undefined;
  /** An operator has resumed the cluster after a failure, and the order has not been sent yet. */
  isRetried?: true | undefined;
  /**
   * A person has rolled the cluster back. Only a resume that names the cluster migrates it again.
   */
  rolledBack?: Reasoned | undefined;
  /** The cluster's members have refused the order to finalize (CUT-19). */
  hasRefused?: true | undefined;
  /**
   * The id of the cluster's slot, which is a timestamp. Orders carry the id, and later reports echo
   * it. Undefined if no slot has been named.
   */
  namedSlotMs: number | undefined;
  /** The cluster has reported that it cannot begin, and that it has changed no member. */
  isBlocked?: true | undefined;
  /** The cluster has reported that its group was deleted. */
  isDeleted?: true | undefined;
  stall?: Stall | undefined;
  /** How many times the cluster's workflow has disappeared without a report. */
  lost = 0;
  report: ClusterReport | null = null;
  /** The accounts from the cluster's last report. */
  accounts?: readonly Account[] | undefined;
  heardMs: number;
  /** The reason for the cluster's state, if its own report gives none. */
  reason: string | null = null;

  constructor(
    {
      position,
      cluster,
      hosts,
      begun,
    }: Pick<FleetCluster, 'position' | 'cluster' | 'hosts' | 'begun'>,
    nowMs: number,
  ) {
    this.position = position;
    this.cluster = cluster;
    this.hosts = hosts;
    this.begun = begun;
    this.heardMs = nowMs;
  }
}

/**
 * A cluster in compact form. Most clusters are in their soak, and need only the first four fields.
 */
export type PackedCluster = readonly [
  position: number,
  cluster: string,
  begun: number,
  standing: Standing,
  others?: Partial<FleetCluster>,
];

/**
 * Packs a cluster for the next run. Clusters that move or have failed keep their reports. If they
 * were queried again instead, a few hundred failed clusters would fill each new run with their
 * answers.
 *
 *
 * @param letters the maximum length of each reason in a report
 * @param isNeedy the cluster needs an operator, and so keeps its report even in its soak
 */
export function pack(member: FleetCluster, letters: number, isNeedy = false): PackedCluster {
  const { position, cluster, begun, standing, report, hosts, heardMs, reason, ...rest } = member;
  const isIdle = standing === 'soaking' || standing === 'soaked';
  const isReported = standing === 'under-way' || standing === 'failed' || report?.departed;
  const { attention } = (isNeedy && report) || {};
  const need = attention && { attention: { ...attention, reason: cut(attention.reason, 1_000) } };
  const isSet = (one: unknown): boolean => (Array.isArray(one) ? one.length > 0 : Boolean(one));
  const others: Partial<FleetCluster> = {
    ...Object.fromEntries(Object.entries(rest).filter(([, one]) => isSet(one))),
    ...(!isIdle && { hosts }),
    ...(reason !== null && { reason: cut(reason, letters) }),
    ...(report !== null &&
      (isReported || isNeedy) && {
        heardMs,
        report: { ...shortened(without(report, ['attention']), letters), ...need },
      }),
  };
  const head = [position, cluster, begun, standing] as const;
  return Object.keys(others).length === 0 ? head : [...head, others];
}

export function cut(text: string, letters: number): string {
  return text.length <= letters ? text : `${Array.from(text).slice(0, letters).join('')}…`;
}

function shortened({ waiting, reason, ...rest }: ClusterReport, letters: number): ClusterReport {
  const waits = waiting && { ...waiting, reason: cut(waiting.reason, letters) };
  return { ...rest, waiting: waits, reason: reason && cut(reason, letters) };
}

export function unpack(packed: PackedCluster, nowMs: number): FleetCluster {
  const [position, cluster, begun, standing, others] = packed;
  const member = new FleetCluster({ position, cluster, begun, hosts: [] }, nowMs);
  return Object.assign(member, { standing }, others);
}

const standings: Readonly<Record<ClusterStage, Standing>> = {
  preflight: 'under-way',
  moving: 'under-way',
  'rolling-back': 'under-way',
  soaking: 'soaking',
  finalizing: 'soaked',
  failed: 'failed',
  ended: 'ended',
};

/** Silent clusters in progress are queried after this time. */
export const silenceMs = 10 * 60_000;

/**
 * Whether the report is stale: it shows the cluster as failed or waiting for a slot, but was sent
 * before the cluster learned of its new slot.
 */
function isStale(member: FleetCluster, report: SentClusterReport, nowMs: number): boolean {
  const { standing, namedSlotMs } = member;
  if (namedSlotMs === undefined) return false;
  const reportedStanding = standingOf(member, report);
  // A run that somebody else has started since never learns of the slot, so after `silenceMs` the
  // run's reports are trusted.
  const isOlder = (report.slotMs ?? 0) < namedSlotMs && nowMs < namedSlotMs + silenceMs;
  return (
    isOlder &&
    standing === 'under-way' &&
    (reportedStanding === 'between-steps' || reportedStanding === 'failed')
  );
}

function standingOf({ isUnapproved }: FleetCluster, { stage, waiting }: ClusterReport): Standing {
  // A failed preflight or a failed rollback needs an operator too, whatever the stage.
  if (waiting?.kind === 'failed') return 'failed';
  if (waiting?.kind === 'slot') return 'between-steps';
  // While it waits for its wave's approval, a cluster must not hold a slot that earlier waves need.
  if (waiting?.kind === 'wave-approval' && isUnapproved) return 'between-steps';
  // In the stage `soaking`, a freeze delays only the finalize.
  const hasSoaked = stage === 'soaking' && ['finalize', 'frozen'].includes(waiting?.kind ?? '');
  return hasSoaked ? 'soaked' : standings[stage];
}

/**
 * Applies a report. Returns false if it is not new. Two reports may overtake each other, and the
 * newest counts.
 */
export function takeReport(member: FleetCluster, sent: SentClusterReport, nowMs: number): boolean {
  const {
    hosts = member.hosts,
    slotMs: _,
    isBlocked,
    isDeleted,
    accounts,
    hasGivenUp: _given,
    rollback: _rollback,
    decisions: _decisions,
    ...report
  } = sent;
  const { seq } = report;
  if (member.standing === 'ended' || (seq <= (member.report?.seq ?? 0) && seq !== 1)) return false;
  const standing = isStale(member, sent, nowMs) ? 'under-way' : standingOf(member, report);
  if (standing === 'failed' && member.standing !== 'failed') member.retry = false;
  Object.assign(member, { report, hosts, standing, heardMs: nowMs, absent: false, reason: null });
  member.mayBeDown = undefined;
  member.isBlocked = isBlocked;
  member.isDeleted = isDeleted;
  member.accounts = accounts;
  member.hasRefused =
    (report.stage === 'soaking' && report.waiting?.code !== undefined) || undefined;
  // The cluster's second step needs a separate order to finalize.
  if (standing === 'under-way' || standing === 'between-steps') member.finalizes = false;
  if (standing === 'failed') member.counts = !member.rollingBack;
  if (standing === 'soaking' || standing === 'soaked') member.counts = false;
  return true;
}

const stages = {
  'under-way': 'preflight',
  'between-steps': 'preflight',
  soaking: 'soaking',
  soaked: 'soaking',
  failed: 'failed',
  foreign: 'preflight',
  ended: 'ended',
} as const;

/**
 * Whether the cluster was paused by anyone, including an earlier run of the fleet's rollout, or has
 * a paused member.
 */
export function isPaused({ report }: FleetCluster): boolean {
  return report?.paused === true || report?.waiting?.kind === 'paused';
}

/**
 * Whether the cluster has reported that the store lacks the pinned configuration. Such a cluster
 * does not know its members.
 */
export function isUnread({ standing, report }: FleetCluster): boolean {
  return standing === 'under-way' && report?.total === 0 && report.waiting !== null;
}

/** The cluster's own report, or a report built from what the fleet knows while there is none. */
export function reportOf(member: FleetCluster, rolloutId: string): ClusterReport {
  const { cluster, standing, reason, report, heardMs } = member;
  if (report !== null && reason === null) return report;
  const held = { kind: 'held', reason: reason ?? '', remedy: 'wait', sinceMs: heardMs } as const;
  return {
    cluster,
    rolloutId,
    seq: 0,
    moved: report?.moved ?? 0,
    total: report?.total ?? 0,
    stage: stages[standing],
    waiting: standing === 'foreign' ? held : null,
    outcome: report?.outcome ?? null,
    reason,
  };
}
