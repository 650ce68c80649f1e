/** The view of a cluster's rollout (run-view.ts). */
import { clusterWorkflowId } from '../ids.ts';
import { isSpared, type Effect, type WithEffect } from '../migration/compaction.ts';
import { alarmName, alarmsIn } from '../migration/host-alarms.ts';
import { isNodeDown, type Phase } from '../phases.ts';
import { giveUpCommand } from '../raft/departure.ts';
import { instanceAt, instanceText, type Places } from '../text/instance-text.ts';
import { withGatedEnd } from './gate-view.ts';
import { headlineOf, type Headline } from './headlines.ts';
import type { ProgressView } from './progress-view.ts';
import { replicaView, type ReplicaReport } from './replica-view.ts';
import {
  familiesText,
  rolloutSettings,
  targetText,
  type ReportedPolicy,
} from './rollout-policy.ts';
import {
  answerTo,
  bareView,
  unansweredText,
  choiceCommand,
  heldRollback,
  isOpen,
  namedWait,
  openHeadline,
  shownDown,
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

interface ReportedMember {
  readonly member: string;
  readonly host: string;
  readonly stage: string;
  readonly reason: string | null;
  /** The member's position in the order of the cutovers. */
  readonly movedAs?: number;
  readonly report: {
    readonly outcome?: string | null;
    readonly reason?: string | null;
    readonly phase: Phase | null;
    readonly rollingBack: boolean;
    readonly waiting: Wait | null;
    readonly effect?: Effect;
  } | null;
}

export interface ReportedCluster extends ReportedStatus {
  readonly rollout: {
    readonly cluster: string;
    readonly policy: ReportedPolicy;
    readonly members: readonly {
      readonly member: string;
      readonly source: Places;
      readonly target: Places | null;
    }[];
  };
  readonly stage: string;
  readonly members: readonly ReportedMember[];
  /** The order of the members that have not begun. */
  readonly order: readonly string[];
  readonly departed?: readonly string[];
  readonly attention?: Attention;
  readonly bytesPerSecond?: number | null;
}

export interface ClusterReport extends ReportedRun<ReportedCluster> {
  /** The members' open migrations, which know more than their last reports to the rollout. */
  readonly migrations: readonly ReplicaReport[];
}

export interface MemberView extends WithEffect {
  readonly member: string;
  readonly host: string;
  readonly headline: Headline;
  readonly from: string | null;
  readonly to: string | null;
  /** The storage that the member uses now; null if unknown. */
  readonly inUse: string | null;
  readonly phase: Phase | null;
  /** Present in a rollback that copies back, where the phases work on the source. */
  readonly direction?: 'back';
  readonly progress: ProgressView | null;
  /** The member's wait, unless the rollout's own wait already explains it. */
  readonly waiting: Wait | null;
  /** Why the member failed, was skipped or was rolled back. */
  readonly reason: string | null;
  readonly soakEndsMs: number | null;
}

export interface ClusterView extends RunView {
  /**
   * First the members that are cut over, in the order of their cutovers, then the others that have
   * begun, then the rest.
   */
  readonly members: readonly MemberView[];
  /** The number of members that run on their targets. */
  readonly moved: number;
  /** When the last member's soak ends; null unless all remaining members are soaking. */
  readonly soakEndsMs: number | null;
}

export function clusterView(report: ClusterReport): ClusterView {
  return withFreezeNotes(ownView(report), report);
}

function ownView(report: ClusterReport): ClusterView {
  if (report.status === null)
    return { ...bareView(report, ['pause']), members: [], moved: 0, soakEndsMs: null };
  const status = { ...report.status, members: report.status.members.map(asShown) };
  const { rollout, order, stage } = status;
  const { policy } = rollout;
  const place = ({ stage: at, member, movedAs = status.members.length + 1 }: ReportedMember) =>
    at === 'pending' ? status.members.length + 3 + order.indexOf(member) : movedAs;
  const members = status.members
    .toSorted((a, b) => place(a) - place(b))
    .map((member) => memberView(member, { ...report, status }));
  const soakEnds = members.flatMap(({ soakEndsMs }) => soakEndsMs ?? []);
  const { bytesPerSecond = policy.replica.bytesPerSecond } = status;
  const targets = rollout.members.flatMap(({ target }) => target ?? []);
  return {
    ...bareView(report, ['pause']),
    from: familiesText(rollout.members.map(({ source }) => source)),
    to: targetText(policy) ?? familiesText(targets),
    policy: rolloutSettings(policy),
    bytesPerSecond,
    members,
    moved: countAt(status, 'soaking', 'finalized'),
    soakEndsMs:
      stage === 'soaking' && soakEnds.length > 0
        ? withGatedEnd(Math.max(...soakEnds), status)
        : null,
    ...(isOpen(report) &&
      withStuck(withSituation(whileOpen(status, report), report), namedMembers(report))),
  };
}

/** Pairs each member's report with the name that a note uses for the member. */
export function namedMembers({ migrations }: ClusterReport, prefix = ''): NamedRun[] {
  return migrations.map((one) => [`${prefix}${one.replica.member}`, one]);
}

type NamedRun = readonly [name: string, report: Pick<ReportedRun<unknown>, 'unanswered'>];

/** Adds a note for each of these parts whose workflow's task keeps failing. */
export function withStuck<View extends object>(
  view: View & Pick<RunView, 'notes'>,
  parts: readonly NamedRun[],
): View {
  const stuck = parts.flatMap(([name, { unanswered }]) =>
    unanswered?.remedy ? `${name} does nothing, because ${unansweredText(unanswered)}` : [],
  );
  return stuck.length === 0 ? view : { ...view, notes: [...stuck, ...(view.notes ?? [])] };
}

function asShown(member: ReportedMember): ReportedMember {
  const { stage, report, reason } = member;
  // The rollout counts every rollback that it has not ordered as a failure.
  if (stage === 'failed' && report?.outcome === 'rolled-back')
    return { ...member, stage: 'rolled-back', reason: report.reason ?? reason };
  return isSpared(member) ? { ...member, stage: 'skipped' } : member;
}

function countAt({ members }: ReportedCluster, ...stages: string[]): number {
  return members.filter(({ stage }) => stages.includes(stage)).length;
}

function downMembers({ migrations, situation }: ClusterReport): string[] {
  if (situation) return situation.down.map((name) => name.slice(name.indexOf('/') + 1));
  return migrations
    .filter(({ status }) => isNodeDown(status?.view?.mode ?? 'stopped', status?.phase ?? null))
    .map(({ replica }) => replica.member);
}

/**
 * Adds the members' alarms to the rollout's wait, and removes the claim that all sources are kept.
 */
function withAlarms(waiting: Wait | null, { migrations }: ClusterReport): Wait | null {
  const alarms = migrations.flatMap(({ replica, status }) =>
    alarmsIn(status?.findings).map(
      ({ measured = '' }) => `; alarm on ${replica.member}: ${alarmName(measured)}`,
    ),
  );
  if (waiting === null || alarms.length === 0) return waiting;
  const reason = waiting.reason.replace('; the sources are kept until finalize', '');
  return { ...waiting, reason: reason + alarms.join('') };
}

/**
 * Merges the attention into the wait. A soak keeps its kind of wait, because the rollout can still
 * be finalized or rolled back.
 */
function withAttention(own: Wait, { kind, reason, remedy }: Attention): Wait {
  return { ...own, ...(own.kind === 'member' && { kind }), reason, remedy };
}

function whileOpen(status: ReportedCluster, report: ClusterReport) {
  const { stage, rollout } = status;
  const down = downMembers(report);
  const own = heldWait(waitOf(status), clusterWorkflowId(rollout.cluster), report);
  const isHidden = ['member', 'soak', 'finalize'].includes(own?.kind ?? '');
  const attention = isHidden && status.attention?.kind !== own?.kind ? status.attention : undefined;
  const said = own && attention ? withAttention(own, attention) : own;
  const waiting =
    stage === 'rolling-back' && status.waiting?.kind === 'paused'
      ? heldRollback(own ?? status.waiting)
      : withAlarms(namedWait(said, rollout), report);
  const isThrough = countAt(status, 'pending', 'moving', 'failed', 'rolled-back') === 0;
  const [isFinalizing, isBack] = [stage === 'finalizing', stage === 'rolling-back'];
  // A staged rollout still has its second step to come.
  const hasNoMore = isThrough && rollout.policy.shape !== 'staged';
  const actions = usefulActions(status.actions, {
    approve: hasNoMore || isBack,
    throttle: isThrough,
    pause: isFinalizing && hasNoMore,
    rollback: isFinalizing && hasNoMore && waiting?.kind === 'member',
    complete: isFinalizing || isBack,
  });
  const answer = answerTo(waiting, actions);
  const [left] = status.departed ?? [];
  const next =
    (left && (status.attention?.next ?? giveUpCommand(rollout.cluster, left))) ??
    choiceCommand(report.migrations) ??
    attention?.next ??
    (answer && `quorumshift cluster ${answer} ${rollout.cluster}`);
  const isOnlyBack = stage === 'failed' && countAt(status, 'failed') === 0;
  const headline = clusterHeadline(isOnlyBack ? 'member-rolled-back' : stage, attention ?? waiting);
  const shown = { headline, waiting };
  const hasFailed = report.migrations.some(
    (one) => down.includes(one.replica.member) && one.status?.waiting?.kind === 'failed',
  );
  return { ...(down.length === 0 ? shown : shownDown(shown, down, hasFailed)), actions, next };
}

/** A cluster has no emergency stop. Its wait `stopped` means that a member needs a decision. */
export function clusterHeadline(stage: string, waiting: Wait | null): Headline {
  const isUndecided = ['failed', 'member-rolled-back'].includes(stage);
  return openHeadline(stage, isUndecided && waiting?.kind === 'stopped' ? null : waiting);
}

/** The kinds of wait that the rollout shows once for all members. */
const saidByRollout = ['approval', 'rollout', 'finalize', 'soak'];

function memberView(
  reported: ReportedMember,
  rollout: ClusterReport & { readonly status: ReportedCluster },
): MemberView {
  const { status, migrations, situation } = rollout;
  const { member, host, stage, reason, report } = reported;
  const spec = status.rollout.members.find((one) => one.member === member);
  const isActive = ['moving', 'soaking', 'failed'].includes(stage);
  const migration = migrations.find((one) => one.replica.member === member && one.status !== null);
  const own =
    isActive && migration !== undefined
      ? replicaView({ ...migration, ...(situation && { situation }) })
      : null;
  // A member whose rollout has closed may have done anything since its last report.
  const isLeft = isActive && stage !== 'failed' && !isOpen(rollout);
  const { phase = null, waiting = null } = own ?? (isActive && !isLeft ? report : null) ?? {};
  const said = isLeft ? headlineOf('independent') : reportedHeadline(reported);
  const isOwnState = own !== null && migration !== undefined && isOpen(migration);
  const isSaid = [...saidByRollout, ...(status.paused ? ['paused'] : [])].includes(
    waiting?.kind ?? '',
  );
  return {
    member,
    host,
    headline: isOwnState ? own.headline : said,
    from: spec === undefined ? null : instanceText(spec.source),
    to: spec?.target ? instanceText(spec.target) : null,
    inUse: isLeft || spec === undefined ? null : storageInUse(reported, spec, migration),
    phase: phase === 'ended' ? null : phase,
    ...(migration?.status?.view?.direction === 'back' && { direction: 'back' }),
    progress: own?.progress ?? null,
    waiting: isSaid ? null : namedWait(waiting, { cluster: status.rollout.cluster, member }),
    reason: ['failed', 'skipped', 'rolled-back'].includes(stage) ? reason : null,
    ...(report?.effect && { effect: report.effect }),
    soakEndsMs: own?.soakEndsMs ?? null,
  };
}

function storageInUse(
  { stage }: ReportedMember,
  { source, target }: ReportedCluster['rollout']['members'][number],
  migration: ReplicaReport | undefined,
): string | null {
  const { view, input } = migration?.status ?? {};
  if (view?.primary && input) return instanceAt(view.primary.log, [input.source, input.target]);
  if (stage === 'soaking' || stage === 'finalized') return instanceText(target ?? source);
  // A skipped member's storage is unknown. The member may have been on its target already, or may
  // have been given up halfway.
  return stage === 'pending' || stage === 'rolled-back' ? instanceText(source) : null;
}

/** A member's state by its last report to the rollout. */
function reportedHeadline({ stage, report }: ReportedMember): Headline {
  if (report === null || (stage !== 'moving' && stage !== 'soaking')) return headlineOf(stage);
  const { waiting, rollingBack } = report;
  if (waiting?.kind === 'approval') return headlineOf('waiting-rollout');
  return openHeadline(
    rollingBack ? 'rolling-back' : stage,
    waiting?.kind === 'finalize' ? null : waiting,
  );
}
