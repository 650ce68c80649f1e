/** The view of a fleet's rollout (run-view.ts): its waves, their clusters, and their members. */
import { clusterWorkflowId, fleetWorkflowId } from '../ids.ts';
import { giveUpCommand } from '../raft/departure.ts';
import { standingText } from '../situation/sentences.ts';
import { isAbove, type Situation, type StandingHold } from '../situation/situation.ts';
import { countText } from '../text/amount-text.ts';
import type { Places } from '../text/instance-text.ts';
import {
  clusterHeadline,
  clusterView,
  namedMembers,
  withStuck,
  type ClusterReport,
} from './cluster-view.ts';
import { headlineOf, type Headline } from './headlines.ts';
import { endedHeadline, hadNothingToDo, type Ended } from './report-view.ts';
import { familiesText, plannedGoal, type ReportedPolicy } from './rollout-policy.ts';
import {
  answerTo,
  bareView,
  choiceCommand,
  heldRollback,
  isOpen,
  openHeadline,
  usefulActions,
  waitOf,
  withFreezeNotes,
  type Attention,
  type ReportedRun,
  type ReportedStatus,
  type RunView,
  type Wait,
} from './run-view.ts';
import { heldWait, withSituation } from './situation-view.ts';
import { waitRuleOf } from './waits.ts';
import { fleetTally, waveHeadline, type ReportedWaves, type Tally } from './wave-view.ts';

/** A cluster that has begun and not ended, by its last report to the fleet. */
interface OpenCluster {
  readonly cluster: string;
  readonly stage: string;
  readonly waiting: Wait | null;
  readonly moved: number;
  /** The number of the cluster's members; 0 if the fleet has no report. */
  readonly total: number;
  readonly outcome: string | null;
  readonly reason: string | null;
  readonly paused?: boolean;
  readonly wave?: number;
  readonly isBlocked?: boolean;
  readonly departed?: readonly string[];
  readonly attention?: Attention;
}

interface ReportedFleet extends ReportedStatus, ReportedWaves {
  readonly fleet: string;
  readonly policy: ReportedPolicy & { readonly failureBudget: number | string };
  readonly wave: number;
  readonly clusters: readonly OpenCluster[];
  readonly skippedClusters?: readonly {
    readonly cluster: string;
    readonly wave: number;
    readonly reason: string | null;
  }[];
  readonly bytesPerSecond: number | null;
  readonly isLimitRemoved?: boolean;
}

/** A cluster of the pinned configuration. */
export interface PinnedCluster {
  readonly cluster: string;
  readonly members: readonly {
    readonly member: string;
    readonly host: string;
    readonly source: Places;
  }[];
  /** How the cluster ended in this rollout; null if it has not ended. */
  readonly result: (Ended & { readonly reason: string | null }) | null;
}

/**
 * Details that the fleet's workflow does not know. Without them, the view has only the open
 * clusters.
 */
export interface FleetDetails {
  /** The first clusters of the fleet's order. */
  readonly pinned?: readonly PinnedCluster[];
  /** Reports read directly from some of the open clusters. */
  readonly reports?: readonly (ClusterReport & { readonly cluster: string })[];
}

export interface FleetClusterView {
  readonly cluster: string;
  readonly headline: Headline;
  /** Why the cluster waits, has failed, or ended with its outcome. */
  readonly reason: string | null;
  /** How many members are migrated. Null if unknown. */
  readonly moved: { readonly members: number; readonly of: number } | null;
  /**
   * The cluster's members. Empty if unknown. A member's headline is null if only the cluster's is
   * known.
   */
  readonly members: readonly {
    readonly member: string;
    readonly host: string;
    readonly headline: Headline | null;
  }[];
  readonly canSkip: boolean;
}

export interface WaveView {
  readonly name: string;
  /** Positions `first..last` in the fleet's order, counted from 1. */
  readonly first: number;
  readonly last: number;
  readonly headline: Headline;
  readonly isCurrent: boolean;
  /** The wave's clusters whose names are known. */
  readonly clusters: readonly FleetClusterView[];
}

export interface FleetView extends RunView {
  readonly total: number;
  /** The number of clusters in each state. Each cluster is counted once. Null without a status. */
  readonly counts: Tally | null;
  readonly waves: readonly WaveView[];
}

const holdRequests: readonly string[] = ['pause', 'stop'];

export function fleetView(
  report: ReportedRun<ReportedFleet>,
  details: FleetDetails = {},
): FleetView {
  return withFreezeNotes(ownView(report, details), report);
}

function ownView(report: ReportedRun<ReportedFleet>, details: FleetDetails): FleetView {
  const { status } = report;
  if (status === null)
    return { ...bareView(report, holdRequests), total: 0, counts: null, waves: [] };
  const { policy } = status;
  const { pinned = [], reports = [] } = details;
  const counts = fleetTally(status);
  const members = [...pinned, ...reports.flatMap((one) => one.status?.rollout ?? [])];
  const parts = reports.flatMap((one) => [
    [`cluster ${one.cluster}`, one] as const,
    ...namedMembers(one, `${one.cluster}/`),
  ]);
  return {
    ...bareView(report, holdRequests),
    from: familiesText(members.flatMap((one) => one.members.map(({ source }) => source))),
    ...plannedGoal(policy),
    bytesPerSecond:
      status.isLimitRemoved === true
        ? null
        : (status.bytesPerSecond ?? policy.replica.bytesPerSecond),
    total: status.counts.total,
    counts,
    waves: wavesOf(status, { ...details, situation: report.situation }, isOpen(report)),
    ...(isOpen(report) &&
      withStuck(withSituation(whileOpen({ ...report, status }, counts, reports), report), parts)),
    // The fleet waits for the store. Without the store, a cluster does not carry out a resume, and
    // may even refuse it.
    ...(status.waiting?.kind === 'host-unreachable' && { next: null }),
  };
}

function whileOpen(
  report: ReportedRun<ReportedFleet> & { readonly status: ReportedFleet },
  { pending, moving, failed, soaking }: Tally,
  reports: readonly ClusterReport[],
) {
  const { status } = report;
  const { fleet, clusters, policy } = status;
  const stage = stageOf(status, pending);
  const own = heldWait(waitOf(status), fleetWorkflowId(fleet), report);
  // A stop hides the stage. A fleet offers `rollback` until it has accepted a rollback, so the
  // missing action shows that it is rolling back.
  const isBack =
    stage === 'rolling-back' || (stage === 'stopped' && !status.actions.includes('rollback'));
  const waiting =
    isBack && (own?.kind === 'stopped' || own?.kind === 'paused') ? heldRollback(own) : own;
  const hasNoMore = stage === 'finalizing' && policy.shape !== 'staged';
  const actions = usefulActions(status.actions, {
    approve: isBack || pending === 0,
    complete: isBack || stage === 'finalizing' || soaking === 0,
    rollback: hasNoMore,
    skip: (isBack || pending === 0) && failed === 0 && !clusters.some(isStill),
    throttle: pending + moving + failed === 0 && !isBack,
  });
  const shown = stage === 'finalizing' && waiting?.kind === 'finalize' ? null : waiting;
  const answer = answerTo(shown, actions);
  const hasFailed = shown?.kind === 'failed' || shown?.kind === 'budget';
  const choice = hasFailed ? choiceCommand(reports.flatMap((one) => one.migrations)) : null;
  // Clusters of earlier releases report a departure without advice.
  const [giveUp] = clusters.flatMap(({ cluster, attention, departed = [] }) =>
    attention ? [] : departed.map((member) => giveUpCommand(cluster, member)),
  );
  const next = giveUp ?? choice ?? (answer && `quorumshift fleet ${answer} ${fleet}`);
  return {
    headline: openHeadline(stage, shown),
    waiting: shown,
    actions,
    next,
    ...forAttention(
      clusters.filter((one) => !isBeingResumed(one, report.situation)),
      shown,
      reports,
    ),
  };
}

/** The pauses and stops of the fleet, of this cluster and of its members. */
function holdsOf(cluster: string, { holds, subject: fleet }: Situation): StandingHold[] {
  const own = clusterWorkflowId(cluster);
  return holds.filter(
    ({ kind, subject }) =>
      kind !== 'abandoned' && (subject === fleet || subject === own || isAbove(own, subject)),
  );
}

/** Whether the cluster is no longer held, although its last report says that it is paused. */
function isBeingResumed({ cluster, attention }: OpenCluster, situation?: Situation): boolean {
  if (situation === undefined || situation.machines !== undefined) return false;
  return attention?.kind === 'paused' && holdsOf(cluster, situation).length === 0;
}

/** Shows the first cluster that needs a person, unless the fleet's own wait comes first. */
function forAttention(
  clusters: readonly OpenCluster[],
  own: Wait | null,
  reports: readonly ClusterReport[],
): Pick<RunView, 'headline' | 'waiting' | 'next'> | null {
  const needy = clusters.filter(({ attention }) => attention !== undefined);
  const first = needy.find(({ departed }) => departed !== undefined) ?? needy[0];
  if (first?.attention === undefined) return null;
  const {
    cluster,
    departed,
    attention: { next, ...wait },
  } = first;
  // If a member is gone, neither a finalize nor a resume would help, so the fleet's failure waits
  // also give way.
  const yielding = departed === undefined ? ['finalize'] : ['finalize', 'failed', 'budget'];
  if (own !== null && waitRuleOf(own.kind).person !== 'never' && !yielding.includes(own.kind))
    return null;
  const { state, tone } = headlineOf(`waiting-${wait.kind}`);
  const text = `${countText(needy.length, 'cluster needs', 'clusters need')} attention`;
  const isFailure = wait.kind === 'failed' && departed === undefined;
  return {
    headline: { state, text, tone: tone === 'waits' || tone === 'moving' ? 'asks' : tone },
    waiting: { ...wait, reason: `${cluster}: ${wait.reason}` },
    next: (isFailure ? choiceCommand(reports.flatMap((one) => one.migrations)) : null) ?? next,
  };
}

/**
 * Chooses the stage to show. The workflow's stage `finalizing` only means that every cluster has
 * begun and none moves.
 */
function stageOf({ stage, clusters }: ReportedFleet, pending: number): string {
  if (stage === 'budget-spent') return 'running';
  if (stage !== 'finalizing') return stage;
  const areFinal = clusters.every((one) => one.stage === 'finalizing' || one.stage === 'ended');
  return areFinal && pending === 0 ? stage : 'running';
}

/**
 * Whether the cluster has failed, cannot begin, was deleted, or waits for a slot or another
 * rollout.
 */
function isStill({ stage, waiting, isBlocked, departed, total }: OpenCluster): boolean {
  if ((isBlocked === true || departed?.length === total) && stage !== 'ended') return true;
  return stage === 'failed' || ['failed', 'slot', 'held'].includes(waiting?.kind ?? '');
}

interface Known extends FleetDetails {
  readonly situation: Situation | undefined;
}

function wavesOf(status: ReportedFleet, details: Known, isRunning: boolean): WaveView[] {
  const { pinned = [] } = details;
  const open = new Map(status.clusters.map((one) => [one.cluster, one]));
  const names = new Set(pinned.map(({ cluster }) => cluster));
  const { moving, soaking, failed } = status.counts;
  // If very many clusters are open, a status names only the first ones.
  const areAllNamed = open.size >= moving + soaking + failed;
  return status.waves.map(({ name, upTo, counts }, number) => {
    const from = status.waves[number - 1]?.upTo ?? 0;
    const isUnbegun = areAllNamed || counts?.pending === upTo - from;
    const named = pinned.slice(from, upTo).map((one) => {
      const reported = open.get(one.cluster);
      if (reported === undefined) return closedCluster(one, { isUnbegun, isRunning });
      return openCluster(reported, { ...details, isRunning });
    });
    const others = status.clusters
      .filter(({ cluster, wave }) => wave === number && !names.has(cluster))
      .map((one) => openCluster(one, { ...details, isRunning }));
    const skipped = (status.skippedClusters ?? [])
      .filter(({ cluster, wave }) => wave === number && !names.has(cluster) && !open.has(cluster))
      .map(({ cluster, reason }) => ({
        cluster,
        members: [],
        result: { outcome: 'skipped', reason },
      }))
      .map((one) => closedCluster(one, { isUnbegun, isRunning }));
    return {
      name,
      first: from + 1,
      last: upTo,
      headline: waveHeadline(status, { number, isRunning }),
      isCurrent: isRunning && number === status.wave,
      clusters: [...named, ...others, ...skipped],
    };
  });
}

function openCluster(
  reported: OpenCluster,
  { pinned = [], reports = [], situation, isRunning }: Known & { readonly isRunning: boolean },
): FleetClusterView {
  const { cluster, stage, moved, total, outcome, reason, paused = false } = reported;
  const declared = pinned.find((one) => one.cluster === cluster)?.members ?? [];
  const subject = clusterWorkflowId(cluster);
  const isInterrupted = situation?.runs.some((one) => one.subject === subject && one.cause);
  // The cluster may have done anything since its last report.
  if ((!isRunning || isInterrupted) && outcome === null && stage !== 'failed') {
    const members = declared.map(({ member, host }) => ({ member, host, headline: null }));
    const headline = headlineOf(isInterrupted ? 'interrupted' : 'independent');
    return { cluster, headline, reason: null, moved: null, members, canSkip: false };
  }
  const isHidden = ['member', 'soak', 'finalize'].includes(reported.waiting?.kind ?? '');
  const waiting = waitOf({ waiting: (isHidden && reported.attention) || reported.waiting, paused });
  const report = reports.find((one) => one.cluster === cluster && one.status !== null);
  const own = report === undefined ? null : clusterView(report);
  const ofAll = soaksAsWhole(reported) ? headlineOf(stage) : null;
  const members = own?.members ?? declared.map((one) => ({ ...one, headline: ofAll }));
  const byReport = total === 0 ? null : { members: moved, of: total };
  // Prefer the cluster's own wait, because the fleet does not get a report for each member that
  // begins.
  const newest = own === null ? waiting : own.waiting;
  const holds = newest?.kind === 'paused' && situation ? holdsOf(cluster, situation) : [];
  const said = newest?.kind === 'member' ? null : (newest?.reason ?? null);
  return {
    cluster,
    headline: own?.headline ?? reportedHeadline(outcome ?? stage, waiting),
    reason: holds.map((hold) => standingText(hold)).join('; ') || (reason ?? said),
    moved: own === null ? byReport : { members: own.moved, of: own.members.length },
    members: members.map(({ member, host, headline }) => ({ member, host, headline })),
    canSkip: isRunning && isStill(reported),
  };
}

/**
 * Whether all of the cluster's members are soaking with nothing else to report, so that no member
 * has to be queried.
 */
export function soaksAsWhole(cluster: OpenCluster): boolean {
  const { stage, moved, total, paused, attention, waiting } = cluster;
  const isCalm = paused !== true && attention === undefined;
  const isSoaking = stage === 'soaking' && ['soak', 'finalize'].includes(waiting?.kind ?? 'soak');
  return isSoaking && isCalm && total > 0 && moved === total;
}

/** A cluster's state by its last report to the fleet. */
function reportedHeadline(stage: string, waiting: Wait | null): Headline {
  if (waiting?.kind === 'held') return headlineOf('waiting-other-rollout');
  return clusterHeadline(stage, waiting);
}

/** Builds the view of a cluster that has ended, or that the status does not name. */
function closedCluster(
  { cluster, members, result }: PinnedCluster,
  { isUnbegun, isRunning }: { readonly isUnbegun: boolean; readonly isRunning: boolean },
): FleetClusterView {
  const ended = result ?? { outcome: isUnbegun ? 'pending' : 'unknown' };
  const headline = endedHeadline(ended);
  const { state } = headline;
  const isAlike = state === 'pending' || state === 'finalized';
  const of = members.length;
  const isCounted = (isAlike && !hadNothingToDo(ended)) || state === 'rolled-back';
  return {
    cluster,
    headline,
    reason: result?.reason ?? null,
    moved: isCounted ? { members: state === 'finalized' ? of : 0, of } : null,
    members: members.map(({ member, host }) => ({
      member,
      host,
      headline: isAlike ? headline : null,
    })),
    canSkip: isRunning && state === 'pending',
  };
}
