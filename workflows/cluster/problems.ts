/**
 * Chooses the one problem of a cluster that a notification names (OPS-18). The rollout notifies on
 * behalf of its members and its fleet, because only the rollout can query the whole group.
 */
import { workflowInfo } from '@temporalio/workflow';

import { clusterWorkflowId } from '../../core/ids.ts';
import { allowsNoFailure } from '../../core/migration/fleet-plan.ts';
import { answerCommand } from '../../core/situation/commands.ts';
import { withNames } from '../../core/text/advice.ts';
import { outageIn, type Outage, type SeenServer } from '../../core/view/outage-view.ts';
import { lastingMs } from '../../core/view/waits.ts';
import { isHeld } from '../shared/decisions.ts';
import { isDue } from '../shared/notices.ts';
import { adviceFor, keepReporting, resumeAdvice, type RunProblem } from '../shared/problems.ts';
import { isFollowed, needBehindWait, needOfWait } from './attention.ts';
import { giveUpMs } from './blocked.ts';
import { checkGroup } from './check-group.ts';
import { hasOwnHold, isDown, isGoingBack, isOpen, needsOperator, type Member } from './members.ts';
import { isOver, preflightCommand } from './parts/stages.ts';
import {
  clusterNameOf,
  givenUpOf,
  memberNamed,
  membersAt,
  rolloutOf,
  stageOf,
  type ClusterState,
} from './state.ts';

export function reportProblems(state: ClusterState): void {
  void keepReporting(state.notices.problem, {
    problem: () => problemOf(state),
    isUndecided: () =>
      !['', 'failed', 'stopped'].includes(state.notices.events['run'] ?? '') ||
      state.members.some(rereadsRollback) ||
      state.members.some(runsAgainUnasked) ||
      state.members.some(hasFailedInRollback) ||
      // The checks of the pending members hide a failure only while they run.
      (stageOf(state, Date.now()) === 'preflight' && membersAt(state, 'failed').length > 0),
    progress: () =>
      JSON.stringify([
        state.members.map((one) => [one.stage, stopOf(one)?.isDown, !one.report?.soakProblem]),
        state.departed.search?.silent,
      ]),
    // A pause hides other waits, such as the wait of a member that an interrupted run left down.
    mayHaveStoppedServer: () =>
      isHeld(state) || state.members.some((one) => stopOf(one) !== undefined),
    look: () => lookAtGroup(state),
    // A failure's notification names the fleet as its subject, because the remedy is a resume of
    // the fleet.
    subject: (kind) =>
      (kind === 'failed' && failureOf(state) && !needBehindWait(state) && fleetIdOf(state)) ||
      workflowInfo().workflowId,
  });
}

function problemOf(state: ClusterState): RunProblem | null {
  if (state.rollout === null || isOver(state)) return null;
  const need = needBehindWait(state) ?? needOfWait(state);
  const { key = '', kind = 'waiting' } = need?.notice ?? {};
  const failure = key === 'departed' ? null : failureOf(state);
  if (failure !== null) return failure;
  const cluster = clusterNameOf(state);
  const isLasting = isDue(state.notices.events, 'run', key) && !['failed', 'stopped'].includes(key);
  if (need === null || !isLasting || isAboutToBeSkipped(state)) return overdueStop(state);
  return {
    kind,
    effect: `The rollout of ${cluster} waits`,
    reason: need.reason,
    ...adviceFor(withNames(need.remedy, { cluster }), need.next),
    // The remedy omits the time at which a replaced server is given up, so that a change of that
    // time causes no new notification.
    ...(key === 'departed' && { remedy: `${need.kind} ${need.next}` }),
    isRoutine: ['approval', 'wave-approval', 'finalize', 'paused'].includes(key),
    isAbsence: key === 'departed',
    ...(key === 'paused' && mayBeLifted(state) && { isSettling: true }),
  };
}

/**
 * Whether a notified pause may have been lifted. A lifted pause is still shown until the members
 * have continued.
 */
function mayBeLifted(state: ClusterState): boolean {
  const { members, notices } = state;
  const stands = isHeld(state) || members.some(hasOwnHold);
  return !stands && notices.problem.remedy !== '';
}

/** Whether the cluster is skipped soon. The notification of the skip then gives the same reason. */
function isAboutToBeSkipped(state: ClusterState): boolean {
  const isTried = state.earlyEnd.notBeforeMs !== undefined;
  return !isTried && giveUpMs(state) <= (state.earlyEnd.obstacle?.sinceMs ?? 0) + lastingMs;
}

/** The problem if the rollout has failed, in the sense in which a fleet counts failed clusters. */
function failureOf(state: ClusterState): RunProblem | null {
  const { waiting } = state;
  const { preflight } = state.stages;
  const isRefused = waiting?.kind === 'failed';
  if (!isRefused && stageOf(state, Date.now()) !== 'failed') return null;
  const cluster = clusterNameOf(state);
  const fleet = fleetIdOf(state)?.replace(/^fleet\//, '');
  const isHalted = fleet !== undefined && allowsNoFailure(rolloutOf(state).policy);
  const effect = `The rollout of ${cluster} has stopped${isHalted ? `, and the fleet ${fleet} begins no further cluster` : ''}`;
  const resume = answerCommand(fleetIdOf(state) ?? clusterWorkflowId(cluster), 'resume');
  const failed = membersAt(state, 'failed', 'rolled-back');
  const member = failed.find(needsRepair) ?? failed[0];
  const isOfPreflight = preflight.is === 'waiting' || preflight.is === 'failed';
  if (member === undefined || (isRefused && (isOfPreflight || !needsRepair(member)))) {
    const { reason = '', remedy = '' } = waiting ?? {};
    const advice = adviceFor(withNames(remedy, { cluster }), preflightCommand(state) ?? resume);
    const isOfMember =
      member?.details.restartedSeq !== undefined &&
      member.details.restartedSeq === member.report?.seq;
    return {
      kind: 'failed',
      effect,
      reason,
      ...(isOfMember ? resumeAdvice(resume) : advice),
    };
  }
  const replica = { cluster, member: member.spec.member };
  const name = `${cluster}/${replica.member}`;
  const own = needsRepair(member) ? member.report?.waiting : null;
  return {
    kind: 'failed',
    effect,
    reason: `${replica.member}: ${member.reason ?? member.stage}`,
    ...(own && own.code !== 'hook.failed'
      ? adviceFor(withNames(own.remedy, replica), `quorumshift status ${name}`)
      : resumeAdvice(resume)),
    account: isOpen(member) ? member.details.account : undefined,
    isSettling: failed.some(isSettling),
  };
}

/**
 * Whether a member that is rolling back was restarted. Its new workflow reports no rollback until
 * it has read its record.
 */
function rereadsRollback(member: Member): boolean {
  return isOpen(member) && member.turn.is === 'back' && member.report?.phase === null;
}

/**
 * Whether the migration was restarted without a resume, because its failure report was still in
 * transit. The new run may fail in the same way.
 */
function runsAgainUnasked({ stage, reason, report, failure }: Member): boolean {
  const hasFailedBefore = reason !== null && failure.resumedMs === undefined;
  return stage === 'moving' && report?.phase === null && hasFailedBefore;
}

/**
 * Whether the member failed during its rollback. The rollout's wait shows that failure only after
 * the loop's next decision.
 */
function hasFailedInRollback({ back, report }: Member): boolean {
  return back?.sentMs != null && report?.failed === true;
}

function needsRepair(member: Member): boolean {
  return isOpen(member) && needsOperator.includes(member.report?.waiting?.kind ?? '');
}

/** Whether the member is rolling back, or the failure policy may be about to order a rollback. */
function isSettling(member: Member): boolean {
  if (!isOpen(member)) return false;
  if (!member.failure.isHandled && member.back === null) return true;
  return isGoingBack(member) ? !needsRepair(member) : member.ordered.isBack;
}

function overdueStop(state: ClusterState): RunProblem | null {
  const member = state.members.find((one) => isOpen(one) && one.details.outage?.isOverdue === true);
  if (member === undefined) return null;
  const { spec, report } = member;
  const cluster = clusterNameOf(state);
  const why = report?.waiting
    ? `: ${(report.waiting.kind === 'approval' && state.waiting?.reason) || report.waiting.reason}`
    : '';
  return {
    kind: 'overdue',
    effect: `The rollout of ${cluster} is overdue`,
    reason: `${spec.member} has been stopped for longer than planned${why}`,
    ...adviceFor('wait, or find out why', `quorumshift status ${cluster}/${spec.member}`),
  };
}

function fleetIdOf(state: ClusterState): string | null {
  return isFollowed(state) ? state.fleet.coordinator : null;
}

function stopOf(member: Member | undefined): SeenServer['stop'] {
  if (member?.details.outage === undefined || member.report === null || !isOpen(member))
    return undefined;
  return { sinceMs: member.details.outage.sinceMs, isDown: isDown(member) };
}

async function lookAtGroup(state: ClusterState): Promise<Outage> {
  const { givenUp = [] } = givenUpOf(state);
  const rollout = rolloutOf(state);
  const members = rollout.members.filter(({ member }) => !givenUp.includes(member));
  const group = await checkGroup({ ...rollout, members }, { isSigned: state.signed !== undefined });
  const servers = group.members.map((seen) => ({
    ...seen,
    stop: stopOf(memberNamed(state, seen.member)),
  }));
  const outage = outageIn(rollout.cluster, servers);
  const gone = state.notices.problem.members.filter(
    (name) => !servers.some((it) => it.member === name),
  );
  return { ...outage, left: [...outage.left, ...gone] };
}
