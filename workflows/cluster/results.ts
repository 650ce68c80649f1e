/** Applies the news from a cluster's migrations to the rollout's state. */
import type { Marked } from '../../activities/contract.ts';
import { memberAttemptOf } from '../../core/migration/member-input.ts';
import type { MemberReport, SentMemberReport } from '../messages.ts';
import { continueDecisions } from './checkpoint.ts';
import { endDecisions, exchangeDecisions } from './decisions.ts';
import { askAtOnce, awaitOnlyOutcome, endSilence } from './member/contact.ts';
import { noteDetails, notePausedInStep, noteRestarted } from './member/details.ts';
import { forgetResume } from './member/failure.ts';
import { forgetPermission, withdrawFinalize } from './member/ordered.ts';
import {
  acceptRollback,
  adoptMigration,
  beginAnew,
  beginUpgrade,
  takeReport,
  withoutResumedFailure,
} from './member/progress.ts';
import { noteLastSeen, noteRecorded } from './member/record.ts';
import { isGone } from './member/removal.ts';
import { noteCancel, noteTurn } from './member/turn.ts';
import type { Member } from './members.ts';
import { asReported } from './own-migrations.ts';
import { spendRetry } from './parts/rescues.ts';
import { areFound, becomeMigrating } from './parts/stages.ts';
import { rollBack, stopRollback } from './rollbacks.ts';
import {
  lastCutover,
  lastReporter,
  memberNamed,
  membersAt,
  memberSubject,
  rolloutOf,
  type ClusterState,
} from './state.ts';
import { staysBack } from './stored-members.ts';

/**
 * Ends the search for earlier migrations. Called when all members' states from an earlier run are
 * known. A member that has rolled back begins anew, unless it was waiting for an operator.
 */
export function allFound(state: ClusterState): void {
  becomeMigrating(state);
  for (const member of state.members) {
    const wasBack = member.stage === 'rolled-back' || member.report?.outcome === 'rolled-back';
    if (!staysBack(state, member) && wasBack) beginAnew(member);
  }
  if (state.members.some(({ step }) => step === 'binary')) beginSecondStep(state);
  const { direction } = state.stages;
  continueDecisions(state);
  if (direction.is === 'back-once-found') rollBack(state, null, direction.decision);
}

/** Handles a member's signal: its report, and the details that come with it. */
export function receiveSent(state: ClusterState, sent: SentMemberReport): void {
  // No member is known before the pinned configuration is read. Each member is asked for a report
  // later.
  if (state.rollout === null) return;
  const { cancelledMs, isRescued, isRestarted, inputDigest, lastSeen: _seen, ...rest } = sent;
  const {
    isPausedInStep: _step,
    alarms: _alarms,
    outage: _outage,
    accounts: _all,
    decisions,
    ...plain
  } = rest;
  const report = asReported(state, plain, inputDigest);
  if (cancelledMs !== undefined) receiveCancel(state, report, cancelledMs);
  if (isRescued === true) receiveRescue(state, report);
  if (isRestarted === true) receiveRestart(state, report);
  receiveOvertakenResume(state, sent);
  const member = memberNamed(state, report.member);
  if (member?.migrationId === report.migrationId) exchangeDecisions(state, member, decisions);
  receiveReport(state, report, Date.now());
  receiveDetails(state, { ...sent, ...report });
}

/**
 * Keeps the member's failure if an operator's pause reached the member before the rollout's resume
 * did.
 */
function receiveOvertakenResume(state: ClusterState, sent: SentMemberReport): void {
  const member = memberNamed(state, sent.member);
  if (member?.failure.resumedMs === undefined || member.failure.resumedMs !== sent.waiting?.sinceMs)
    return;
  const isHeld = (sent.accounts?.[0]?.holds?.length ?? 0) > 0;
  if (isHeld && sent.seq > (member.report?.seq ?? 0)) forgetResume(member);
}

/**
 * Applies the details that came with a report. Runs after the report is applied, and does nothing
 * if the report was outdated.
 */
export function receiveDetails(state: ClusterState, report: SentMemberReport): void {
  const member = memberNamed(state, report.member);
  if (member?.report?.seq !== report.seq) return;
  if (report.isPausedInStep === true) receivePause(state, report);
  if (member.migrationId !== report.migrationId) return;
  receiveMark(state, report, report);
  noteDetails(member, { alarms: report.alarms, account: report.accounts?.[0] });
  receiveOutage(state, report, report.outage);
}

/** Notes that the member was paused during a step. Runs after the report itself. */
export function receivePause(state: ClusterState, { member: name, seq }: MemberReport): void {
  const member = memberNamed(state, name);
  if (member?.report?.seq === seq) notePausedInStep(member, seq);
}

/** Notes the last step that the member's workflow has seen. Runs after the report itself. */
export function receiveMark(state: ClusterState, report: MemberReport, marked: Marked): void {
  const member = lastReporter(state, report);
  if (member === undefined) return;
  const isReverted = report.waiting?.code === 'record.reverted';
  noteLastSeen(member, marked, isReverted);
  // A finalize that was decided before the revert must not cut the member's new soak short.
  if (isReverted) withdrawFinalize(member);
}

/** Notes since when the member's node is down. Runs after the report itself. */
export function receiveOutage(
  state: ClusterState,
  report: MemberReport,
  outage: SentMemberReport['outage'],
): void {
  const member = lastReporter(state, report);
  if (member === undefined) return;
  noteDetails(member, { outage });
}

/** Notes that a failed member has repeated its start. Runs before the report itself. */
export function receiveRestart(state: ClusterState, report: MemberReport): void {
  const member = memberNamed(state, report.member);
  if (member?.stage === 'failed') noteRestarted(member, report.seq);
}

export function receiveReport(state: ClusterState, report: MemberReport, nowMs: number): void {
  const member = memberNamed(state, report.member);
  if (member === undefined || isGone(member)) return;
  const { contact } = member;
  endSilence(contact, nowMs);
  // The report may come from a migration that an earlier run started, and that no record names yet.
  const earlier = memberAttemptOf(report.migrationId, rolloutOf(state).rolloutId);
  const isUnknown = member.migrationId === null || (!areFound(state) && !member.report);
  const runs = report.outcome === null && !report.failed;
  // A migration that the binding record shows as ended runs again only to report its outcome.
  const isEnding = contact.awaitsOutcome && report.migrationId === member.migrationId;
  // A start that was sent before the final report arrived runs an ended migration again. That run
  // only repeats the outcome.
  const isSpent = earlier !== null && isBefore(earlier, member);
  const isAdopted = isUnknown && runs && earlier !== null && !isSpent && !isEnding;
  if (isAdopted) {
    adoptMigration(member, { ...earlier, migrationId: report.migrationId });
    // The member's record still names the previous migration, which has ended.
    awaitOnlyOutcome(member.contact, false);
  }
  // The migration was restarted and has not read its record yet, so any permission that it received
  // in the meantime is lost.
  const isStartedAgain = report.phase === null && member.report?.phase != null;
  if (isStartedAgain) forgetPermission(member);
  const moved = lastCutover(state);
  notePhase(state, member, report);
  takeReport(member, withoutResumedFailure(member, report), moved);
  // An adopted migration is asked at once to send its reports to this rollout.
  if (isAdopted) askAtOnce(member.contact);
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
  if (!noteCancel(member, cancelledMs)) return;
  const goesOn = !report.rollingBack && report.outcome === null;
  if (goesOn && member.ordered.isBack) endRollback(state, member);
}

/** Notes that a member's rollback is a rescue (AVAIL-6). Runs before the report itself. */
export function receiveRescue(state: ClusterState, report: MemberReport): void {
  const member = memberNamed(state, report.member);
  if (member?.back !== null) return;
  const isRunning = report.outcome === null && !report.failed;
  // This may be the first report that a new workflow of the rollout receives from the migration.
  const isOurs =
    member.stage === 'pending' && member.attempt === 1 && isRunning && !areFound(state)
      ? memberAttemptOf(report.migrationId, rolloutOf(state).rolloutId) !== null
      : member.stage === 'moving' && member.migrationId === report.migrationId;
  if (!isOurs || !spendRetry(state)) return;
  // A running rescue needs no order.
  const sentMs = isRunning ? Date.now() : null;
  acceptRollback(member, { by: 'quorumshift', reason: report.reason ?? '', next: 'again', sentMs });
}

function notePhase(state: ClusterState, member: Member, report: MemberReport): void {
  const isNewest =
    report.migrationId === member.migrationId && report.seq > (member.report?.seq ?? 0);
  // A run that was started again has no phase before it has read its record.
  if (!isNewest || report.phase === null || report.outcome !== null) return;
  noteRecorded(member, 'yes');
  if (report.rollingBack) noteTurn(member, 'back');
  if (report.rollingBack || member.turn.is !== 'back') return;
  noteTurn(member, 'forward');
  if (member.back !== null) endRollback(state, member);
}

/** Cancelling a member's rollback also ends the cluster's rollback that included the member. */
function endRollback(state: ClusterState, member: Member): void {
  const subjects = [state.subject, memberSubject(state, member)];
  stopRollback(state, member);
  endDecisions(state, ({ kind, subject }) => kind === 'rolled-back' && subjects.includes(subject));
}

/**
 * Begins the second step of a staged rollout. Members whose storage has been moved for good have
 * their program replaced next.
 */
export function beginSecondStep(state: ClusterState): void {
  const done = membersAt(state, 'finalized').filter(({ step }) => step === 'storage');
  for (const member of done) beginUpgrade(member);
}
