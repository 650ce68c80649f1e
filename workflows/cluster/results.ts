/** Applies the news from a cluster's migrations to the rollout's state. */
import type { Marked } from '../../activities/contract.ts';
import type { MemberReport } from '../messages.ts';
import { beforeAnyPause, continueDecisions } from './earlier-run.ts';
import { memberAttemptOf } from './member-input.ts';
import { beginAnew, Member, takeReport, withoutResumedFailure } from './members.ts';
import { rules } from './rules.ts';
import { areFound } from './stages.ts';
import { memberNamed, membersAt, rollBack, rolloutOf, type ClusterState } from './state.ts';

/** Each retry stops a server again (AVAIL-7). */
const mostRescues = 2;

/**
 * Ends the search for earlier migrations. Called when all members' states from an earlier run are
 * known. Members that it rolled back are retried.
 */
export function allFound(state: ClusterState): void {
  state.lifecycle = { is: 'migrating' };
  for (const member of state.members) {
    const wasBack = member.stage === 'rolled-back' || member.report?.outcome === 'rolled-back';
    if (wasBack) beginAnew(member);
  }
  if (state.members.some(({ step }) => step === 'binary')) beginSecondStep(state);
  const { direction, pauses } = state;
  continueDecisions(state);
  if (direction.is !== 'back-once-found') return;
  // A pause or an emergency stop that came after the request delays the rollback.
  const isDelayed = state.paused && direction.pauses < pauses && rules.pausesEarlyRollback();
  // A fleet that is resumed repeats its rollback, which the recalled pause had delayed.
  const isRepeated =
    state.heldBy !== undefined && direction.decision.by === state.fleet.coordinator;
  const own = isDelayed ? direction.pauses : pauses;
  rollBack(state, null, direction.decision, isRepeated ? beforeAnyPause : own);
}

/**
 * Applies a member's report.
 * @param awaitsEnd whether a member whose record has ended is waited for; see requests.ts
 */
export function receiveReport(
  state: ClusterState,
  report: MemberReport,
  nowMs: number,
  awaitsEnd: () => boolean = () => true,
): void {
  const member = memberNamed(state, report.member);
  if (member === undefined || member.givenUp !== undefined) return;
  const { contact } = member;
  contact.sinceMs = nowMs;
  // Started by an earlier run, and its record does not name it yet.
  const earlier = memberAttemptOf(report.migrationId, rolloutOf(state).rolloutId);
  const isUnknown = member.migrationId === null || (!areFound(state) && !member.report);
  const runs = report.outcome === null && !report.failed;
  // A migration that the binding record shows as ended runs again only to report its outcome.
  const isEnding = () => contact.isRecalled && report.migrationId === member.migrationId;
  // A start that has crossed the last report runs a spent id again, only to repeat its outcome.
  const isSpent = state.keeping !== undefined && earlier !== null && isBefore(earlier, member);
  const isAdopted =
    isUnknown && runs && earlier !== null && !isSpent && !(isEnding() && awaitsEnd());
  if (isAdopted) {
    Object.assign(member, earlier, { migrationId: report.migrationId });
    // Its record names the previous migration, which has ended.
    member.contact.isRecalled = false;
  }
  // It was started again and has not read its record yet, so a permission that it got meanwhile is
  // lost.
  const isStartedAgain = report.phase === null && member.report?.phase != null;
  if (isStartedAgain && rules.permitsRestartedMemberAgain(state)) member.granted = null;
  const moved = Math.max(0, ...state.members.map(({ movedAs }) => movedAs ?? 0));
  if (rules.tracksRecords(state)) {
    notePhase(state, member, report);
    takeReport(member, withoutResumedFailure(member, report), moved);
  } else takeReport(member, report, moved);
  // It is asked at once to report to this rollout from now on.
  if (isAdopted) member.contact.sinceMs = 0;
  state.news += 1;
}

function isBefore(earlier: Pick<Member, 'step' | 'attempt'>, { step, attempt }: Member): boolean {
  return earlier.step === step ? earlier.attempt < attempt : earlier.step === 'storage';
}

/**
 * Notes that a member's rollback was cancelled. Runs before the report itself, which does not show
 * a rollback that was cancelled at once.
 */
export function receiveCancel(
  state: ClusterState,
  report: MemberReport,
  cancelledMs: number,
): void {
  const member = memberNamed(state, report.member);
  if (member?.migrationId !== report.migrationId) return;
  if (cancelledMs <= (member.cancelledMs ?? 0)) return;
  member.cancelledMs = cancelledMs;
  const goesOn = !report.rollingBack && report.outcome === null;
  if (goesOn && member.isOrderedBack === true) stopRollback(state, member);
}

/**
 * Notes a rescue. Runs before the report of a migration that its agent has rolled back (AVAIL-6).
 */
export function receiveRescue(state: ClusterState, report: MemberReport): void {
  const member = memberNamed(state, report.member);
  const { rescues = 0 } = state;
  if (member?.migrationId !== report.migrationId || member.back !== null) return;
  if (member.stage !== 'moving' || rescues >= mostRescues) return;
  state.rescues = rescues + 1;
  member.back = { by: 'quorumshift', reason: report.reason ?? '', next: 'again', sentMs: null };
}

/** Notes that a member's newest report names a pause during a step. Runs after that report. */
export function receivePause(state: ClusterState, { member: name, seq }: MemberReport): void {
  const member = memberNamed(state, name);
  if (member?.report?.seq === seq) member.pausedSeq = seq;
}

/** Keeps the last step that a member has reported. Runs after the report itself. */
export function receiveMark(state: ClusterState, report: MemberReport, { lastSeen }: Marked): void {
  const member = memberNamed(state, report.member);
  if (member?.migrationId !== report.migrationId || member.report?.seq !== report.seq) return;
  member.lastSeen = lastSeen;
  // A finalize that was decided before must not cut its new soak short.
  if (report.waiting?.code === 'record.reverted')
    Object.assign(member, { wasReverted: true, final: null });
}

function notePhase(state: ClusterState, member: Member, report: MemberReport): void {
  const isNewest =
    report.migrationId === member.migrationId && report.seq > (member.report?.seq ?? 0);
  // A run that was started again has no phase before it has read its record.
  if (!isNewest || report.phase === null || report.outcome !== null) return;
  member.isRecorded = 'yes';
  if (report.rollingBack) member.turn = 'back';
  if (report.rollingBack || member.turn !== 'back') return;
  member.turn = undefined;
  if (member.back !== null) stopRollback(state, member);
}

/**
 * Stops the rollout's rollback. An operator has cancelled the member's rollback, which the rollout
 * had ordered. No other member rolls back either, whatever the policy says of failures, until an
 * operator has decided.
 */
function stopRollback(state: ClusterState, member: Member): void {
  member.turn = 'cancelled';
  member.isOrderedBack = false;
  Object.assign(member, { stage: 'failed', isHandled: true, wantsRetry: false, back: null });
  state.direction = { is: 'forward' };
  for (const other of state.members) {
    if (other.stage !== 'soaking' || other.back?.sentMs !== null) continue;
    Object.assign(other, { back: null, reason: null });
  }
}

/**
 * Begins the second step of a staged rollout. Members whose storage has been moved for good have
 * their program replaced next.
 */
export function beginSecondStep(state: ClusterState): void {
  const done = membersAt(state, 'finalized').filter(({ step }) => step === 'storage');
  for (const member of done) Object.assign(member, new Member(member.spec, 'binary'));
}
