/** Builds a fleet rollout's status: its state, and why it waits. Pure. */
import { decisionText, personOf } from '../../core/decisions/decision.ts';
import { namedClusters, type PlannedWave } from '../../core/migration/fleet-plan.ts';
import { frozenWaiting } from '../../core/migration/freezes.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { listText } from '../../core/situation/sentences.ts';
import { countText } from '../../core/text/amount-text.ts';
import type { Tally } from '../../core/view/wave-view.ts';
import type { ClusterReport, FleetStatus, RolloutWaiting, WaveStatus } from '../messages.ts';
import { lastEnd } from '../shared/actions.ts';
import { storeWaiting } from '../shared/audit-log.ts';
import { isHeld } from '../shared/decisions.ts';
import { passesOf } from '../shared/gate-passes.ts';
import { windowWaiting } from '../shared/windows.ts';
import { fleetAccounts, holdAdvice } from './accounts.ts';
import { attentionOf, rollbackAdvice } from './attention.ts';
import { isPaused, isUnread, reportOf, type FleetCluster, type Standing } from './clusters.ts';
import { rollbackRecordOf } from './decisions.ts';
import { freezeFinder, passedOver } from './frozen.ts';
import { knownEffect } from './parts/tally.ts';
import {
  againstBudget,
  clustersAt,
  countsOf,
  deadlineMsOf,
  hasSpentBudget,
  lacksCanary,
  pauseOf,
  rollbackOf,
  shownWave,
  stopOf,
  waveNumber,
  wavesOf,
  waveToApprove,
  type FleetState,
} from './state.ts';

type Reason = Omit<RolloutWaiting, 'sinceMs'>;

export function fleetStatus(state: FleetState, nowMs: number): FleetStatus {
  const { request, outcome, startedMs, clusters } = state;
  const { bytesPerSecond } = state.controls;
  const heldBy = pauseOf(state);
  const { fleet, rolloutId, snapshot, policy } = request;
  const waves = wavesOf(state);
  return {
    fleet,
    rolloutId,
    snapshot,
    policy,
    wave: shownWave(state),
    paused: heldBy !== null,
    ...(heldBy && { heldBy }),
    accounts: fleetAccounts(state),
    bytesPerSecond,
    ...(state.controls.isLimitRemoved && { isLimitRemoved: true }),
    outcome,
    startedMs,
    stage: stageOf(state),
    waves: waves.map((wave, number) => waveStatus(state, wave, number)),
    counts: countsOf(state),
    ...knownEffect(state),
    clusters: clusters
      .toSorted((a, b) => rank(a) - rank(b) || a.position - b.position)
      .slice(0, namedClusters)
      .map((member) => ({
        ...shownReport(state, member),
        wave: waves.findIndex(({ to }) => member.position < to),
        ...((member.isBlocked === true || isUnread(member)) && { isBlocked: true as const }),
      })),
    ...(state.tally.skippedClusters.length > 0 && { skippedClusters: state.tally.skippedClusters }),
    waiting: waitingOf(state, nowMs),
    ...passesOf(state),
    actions: actionsOf(state),
  };
}

function shownReport(state: FleetState, member: FleetCluster): ClusterReport {
  const { attention: _, ...report } = reportOf(member, state.request.rolloutId);
  const attention = attentionOf(state, member);
  const { by } = member.rolledBack ?? {};
  const back = by !== undefined && ({ outcome: 'rolled-back', rolledBackBy: by } as const);
  return { ...report, ...back, ...(attention && { attention }) };
}

/** Ranks a cluster for the status. Clusters that need an operator come first. */
function rank({ standing, hasRefused, report, stall }: FleetCluster): number {
  if (hasRefused || report?.departed) return 0;
  if (stall ?? report?.attention) return 1;
  return ['failed', 'foreign', 'under-way', 'between-steps', 'ended'].indexOf(standing) >>> 0;
}

export function stageOf(state: FleetState): FleetStatus['stage'] {
  if (state.outcome !== null) return 'ended';
  if (stopOf(state) !== null) return 'stopped';
  if (rollbackOf(state) !== null) return 'rolling-back';
  if (hasSpentBudget(state)) return 'budget-spent';
  const { begun, total, moving } = countsOf(state);
  return total > 0 && begun === total && moving === 0 ? 'finalizing' : 'running';
}

function waveStatus(state: FleetState, wave: PlannedWave, number: number): WaveStatus {
  const counts = waveCounts(state, wave, number);
  const counted = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const isWhole = counted === wave.to - wave.from;
  const { name, to: upTo } = wave;
  return { name, upTo, state: waveState(state, number, counts), ...(isWhole && { counts }) };
}

function waveCounts(state: FleetState, { from, to }: PlannedWave, number: number): Tally {
  const isIn = (position: number) => position >= from && position < to;
  const at = (...standings: Standing[]) =>
    clustersAt(state, ...standings).filter(({ position }) => isIn(position)).length;
  const ahead = state.queue.ahead.filter(isIn).length;
  const ended = state.tally.endedByWave[number] ?? {};
  const back = clustersAt(state, 'failed').filter((one) => one.rolledBack && isIn(one.position));
  return {
    pending: Math.max(0, to - Math.max(from, state.queue.cursor)) - ahead,
    moving: at('under-way', 'between-steps', 'foreign'),
    soaking: at('soaking', 'soaked'),
    failed: at('failed') - back.length,
    finalized: 0,
    partly: 0,
    skipped: 0,
    ...ended,
    rolledBack: (ended.rolledBack ?? 0) + back.length,
  };
}

function waveState(state: FleetState, number: number, counts: Tally): WaveStatus['state'] {
  const present = shownWave(state);
  if (counts.failed > 0) return 'failed';
  if (counts.moving > 0) return 'running';
  if (number !== present) return number < present ? 'done' : 'pending';
  if (state.waves.approved <= number) return 'approval';
  return counts.pending > 0 ? 'running' : 'soaking';
}

/** Says why the fleet waits. Null while anything is progressing by itself. */
export function waitingOf(state: FleetState, nowMs: number): RolloutWaiting | null {
  if (state.outcome !== null) return null;
  const reason = reasonOf(state, nowMs);
  if (reason === null) return null;
  const { waiting } = state;
  return { ...reason, sinceMs: waiting?.kind === reason.kind ? waiting.sinceMs : nowMs };
}

function reasonOf(state: FleetState, nowMs: number): Reason | null {
  const { log } = state;
  const [stopped, rollback] = [stopOf(state), rollbackOf(state)];
  if (stopped !== null) {
    const reason = decisionText(stopped);
    return { kind: 'stopped', reason, remedy: 'resume, or roll back and then resume' };
  }
  if (pauseOf(state) !== null)
    return { kind: 'paused', reason: 'an operator paused it', remedy: 'resume' };
  if (log.problem !== null) return storeWaiting(log.problem.reason);
  const missing = log.missing ?? state.clusters.find(isUnread)?.report?.waiting;
  if (missing) return { kind: 'failed', reason: missing.reason, remedy: missing.remedy };
  if (rollback !== null) return ofRollback(state);
  const halted = clustersAt(state, 'failed');
  const failed = halted.flatMap((one) => (rollbackAdvice(state, one) ? [] : one.cluster));
  const remedy = 'fix the cause and resume, skip the cluster, or roll back';
  const [back] = failed.length === 0 ? halted : [];
  const advice = back && rollbackAdvice(state, back);
  const ofBack = advice && { reason: `${back.cluster}: ${advice.reason}`, remedy: advice.remedy };
  if (hasSpentBudget(state)) {
    if (ofBack) return { kind: 'budget', ...ofBack };
    // The failed clusters are being retried, and the others wait for the outcome.
    if (failed.length === 0) return null;
    return { kind: 'budget', reason: budgetText(state), remedy };
  }
  const next = ofFreeze(state, nowMs) ?? ofNextWave(state, nowMs);
  if (next !== undefined) return next;
  const { moving } = countsOf(state);
  if (moving > 0) return null;
  if (ofBack) return { kind: 'failed', ...ofBack };
  if (failed.length > 0) return { kind: 'failed', reason: `failed: ${listText(failed)}`, remedy };
  return ofSoak(state);
}

/** Names exactly the clusters that it counts. */
function budgetText(state: FleetState): string {
  const counted = againstBudget(state);
  const failed = counted.flatMap(({ cluster, rolledBack }) => (rolledBack ? [] : cluster));
  const back = counted
    .flatMap(rollbackRecordOf)
    .map((one) => `${personOf(one.by)} rolled ${subjectText(one.subject)} back`);
  const { failureBudget } = state.request.policy;
  const ofAll = `${failed.length} of ${state.queue.total} clusters failed`;
  if (back.length === 0) return `${ofAll}, more than ${failureBudget}: ${listText(failed)}`;
  const names = failed.length === 0 ? '' : ` (${listText(failed)})`;
  return `${ofAll}${names}, and ${listText(back)}; together that is more than ${failureBudget}`;
}

/** Says which clusters a freeze holds back. Null while another one moves, or is about to. */
function ofFreeze(state: FleetState, nowMs: number): Reason | null {
  const freezeOf = freezeFinder(state, nowMs);
  const waitOf = (one: FleetCluster): Reason | null => {
    const freeze = one.standing === 'between-steps' ? freezeOf(one) : undefined;
    if (freeze !== undefined) return frozenWaiting(freeze);
    return one.report?.waiting?.kind === 'frozen' ? one.report.waiting : null;
  };
  const moving = clustersAt(state, 'under-way', 'between-steps', 'foreign');
  if (!moving.every(waitOf)) return null;
  const unbegun = passedOver(state, nowMs);
  const { pending = 0 } = presentCounts(state);
  if (moving.length === 0 && pending > unbegun.length) return null;
  // A finalize is the fleet's own wait only if nothing else is left.
  const isLast =
    state.queue.cursor >= (wavesOf(state).at(-1)?.to ?? 0) && state.clusters.every(waitOf);
  const held = [
    ...(isLast ? state.clusters : moving).map((one) => [one.cluster, waitOf(one)] as const),
    ...unbegun.map((one) => [one.candidate.cluster, frozenWaiting(one.freeze)] as const),
  ];
  const wait = held[0]?.[1];
  if (wait == null) return null;
  const reason = `${listText(held.map(([cluster]) => cluster))}: ${wait.reason}`;
  return { kind: 'frozen', reason, remedy: wait.remedy };
}

function presentCounts(state: FleetState): Partial<Tally> {
  const number = waveNumber(state);
  const wave = wavesOf(state)[number];
  return wave === undefined ? {} : waveCounts(state, wave, number);
}

/** Says why a rollback waits. Null while any cluster is rolling back, or is about to. */
function ofRollback(state: FleetState): Reason | null {
  const { clusters } = state;
  const stuck = clusters.filter(
    (one) => one.standing === 'failed' && one.rollingBack && !one.retry,
  );
  if (stuck.length === 0 || stuck.length < clusters.length) return null;
  const reason = `failed to roll back: ${listText(stuck.map(({ cluster }) => cluster))}`;
  return { kind: 'failed', reason, remedy: 'fix the cause, then resume; or skip the cluster' };
}

/** Why no other cluster begins; undefined if none is due to begin. */
function ofNextWave(state: FleetState, nowMs: number): Reason | null | undefined {
  const { request, window } = state;
  const { begun, total, moving, soaking } = countsOf(state);
  const number = waveNumber(state);
  const wave = wavesOf(state)[number];
  const closed = window !== null && !window.isOpen ? windowWaiting(window) : undefined;
  const isAnyLeft =
    begun < total || clustersAt(state, 'between-steps').some((one) => one.isUnapproved);
  if (isAnyLeft && wave !== undefined && nowMs < deadlineMsOf(state)) {
    if (state.waves.approved <= number) {
      const size = countText(wave.to - wave.from, 'cluster');
      const reason = `${wave.name} (${size}) needs approval`;
      return { kind: 'wave-approval', reason, remedy: 'approve' };
    }
    if (closed !== undefined) return closed;
    const { soaking: limit } = request.policy.concurrency;
    if (limit !== null && soaking >= limit && moving === 0) {
      const reason = `${countText(soaking, 'cluster is', 'clusters are')} soaking, which is the limit`;
      if (awaitsFinalize(state, wave))
        return { kind: 'finalize', reason, remedy: 'finalize, or roll back' };
      return { kind: 'soak', reason, remedy: resumeRemedy(state) ?? 'wait, or finalize' };
    }
    if (lacksCanary(state) && soaking > 0 && moving === 0) {
      const fate = state.tally.hasSeenDeletion ? 'deleted' : 'skipped';
      const reason = `a cluster was ${fate}, so the others wait until one has soaked`;
      return { kind: 'soak', reason, remedy: resumeRemedy(state) ?? 'wait' };
    }
    // The next ones begin in a moment.
    if (state.queue.cursor < wave.to) return null;
  }
  const between = clustersAt(state, 'between-steps').length;
  return between > 0 && between === moving ? closed : undefined;
}

/** Whether all have soaked, and the policy finalizes none of them before more have begun. */
function awaitsFinalize(state: FleetState, { from }: PlannedWave): boolean {
  const { finalize } = state.request.policy;
  const isKept = ({ standing, position, report }: FleetCluster): boolean =>
    standing === 'soaked' &&
    report?.stage !== 'finalizing' &&
    (finalize === 'manual' || (finalize === 'per-wave' && position >= from));
  return clustersAt(state, 'soaking', 'soaked').every(isKept);
}

function ofSoak(state: FleetState): Reason | null {
  const { soaking } = countsOf(state);
  if (soaking === 0) return null;
  const soaked = clustersAt(state, 'soaked').length;
  const isDue = state.request.policy.finalize === 'manual' && soaked === soaking;
  const deleted = state.clusters.filter(({ isDeleted }) => isDeleted).map(({ cluster }) => cluster);
  if (deleted.length > 0) {
    const reason = `${listText(deleted)} ${deleted.length === 1 ? 'was' : 'were'} deleted`;
    const remedy = `run "quorumshift fleet skip ${state.request.fleet} ${deleted[0]}"`;
    return { kind: isDue ? 'finalize' : 'soak', reason, remedy };
  }
  const refused = state.clusters
    .filter(({ hasRefused }) => hasRefused)
    .map(({ cluster }) => cluster);
  if (refused.length > 0) {
    const reason = `finalize was refused for ${listText(refused)}`;
    const remedy = `follow "quorumshift cluster status ${refused[0]}"`;
    return { kind: isDue ? 'finalize' : 'soak', reason, remedy };
  }
  if (!isDue) {
    const reason = `${countText(soaking, 'cluster is', 'clusters are')} soaking`;
    const end = lastEnd(clustersAt(state, 'soaking').map(({ report }) => report?.waiting));
    return { kind: 'soak', reason, remedy: resumeRemedy(state) ?? 'wait', ...end };
  }
  const reason = `${countText(soaked, 'cluster has', 'clusters have')} soaked; the sources are kept until finalize`;
  return { kind: 'finalize', reason, remedy: 'finalize, or roll back' };
}

/** Advises a resume if a soaking cluster is paused, because its soak would never end. */
function resumeRemedy(state: FleetState): string | null {
  const paused = clustersAt(state, 'soaking').find(isPaused);
  if (paused === undefined) return null;
  return `end the pause of ${paused.cluster} with "${holdAdvice(state, [paused]).next}"`;
}

function actionsOf(state: FleetState): string[] {
  if (state.outcome !== null) return [];
  const { soaking } = countsOf(state);
  const failed = clustersAt(state, 'failed').length;
  const wave = waveToApprove(state);
  const asks = state.request.policy.approval === 'per-wave' && state.waves.approved <= wave;
  // It may also have been paused by an earlier run of the rollout, which was terminated.
  const isLeft = state.clusters.some(isPaused);
  return [
    ...(isHeld(state) || isLeft || failed > 0 ? ['resume'] : []),
    ...(isHeld(state) ? [] : ['pause']),
    ...(stopOf(state) === null ? ['stop'] : []),
    ...(asks && wave < wavesOf(state).length ? ['approve'] : []),
    ...(rollbackOf(state) === null ? ['rollback'] : []),
    ...(soaking > 0 ? ['complete'] : []),
    'skip',
    'throttle',
    'abandon',
  ];
}
