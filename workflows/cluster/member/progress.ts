/**
 * Every change of a member's stage, and of the migration that it refers to.
 *
 *     pending → moving → soaking → finalized
 *     moving, soaking → failed → moving (resume)
 *     moving, soaking, failed → rolled-back → pending (resume)
 *     moving, failed → pending (its migration has ended, and a new one follows)
 *     pending → finalized (nothing to do), and finalized → pending (the second step)
 *
 * A member becomes `skipped` at an operator's request (`skipForOperator`), when it has left its
 * group (`skipAsGone`), if a rollback of all has nothing to undo (`leaveBehind`), and at the
 * deadline or the rollout's early end (`becomeSkipped`).
 */
import type { Effect } from '../../../core/migration/compaction.ts';
import { memberMigrationId } from '../../../core/migration/member-input.ts';
import type { MemberReport, Reasoned } from '../../messages.ts';
import {
  isAdopted,
  isBeginning,
  isGoingBack,
  isOpen,
  isSoaking,
  isSpent,
  Member,
  migrationEffect,
  needsOperator,
  type Rollback,
} from '../members.ts';
import { noteHealth, noteSize } from './checked.ts';
import { noteHeard, noteLost, stopAsking } from './contact.ts';
import { markHandled, noteResumedFailure, retryAfterEnd } from './failure.ts';
import { forgetRollbackOrder, noteOrdered, withdrawFinalize } from './ordered.ts';
import { noteSkippedByOperator } from './removal.ts';
import { noteTurn } from './turn.ts';
import { namelessSkipText } from '../../../core/decisions/decision.ts';

type Own = { -readonly [Field in keyof Member]: Member[Field] };

/** Assigns an id to the member's current migration, unless the migration already has an id. */
export function nameMigration(member: Own, rolloutId: string): string {
  const { step, attempt } = member;
  return (member.migrationId ??= memberMigrationId({ rolloutId, step, attempt }));
}

/**
 * Drops the report of a workflow that has ended, so that the next workflow continues from the
 * machine's record.
 */
export function forgetEndedRun(member: Own): void {
  if (!isOpen(member)) member.report = null;
}

/** Takes over a migration that an interrupted workflow has started. */
export function adoptMigration(
  member: Own,
  found: Pick<Member, 'step' | 'attempt' | 'migrationId'> & { readonly stage?: 'moving' },
): void {
  Object.assign(member, found);
}

export function restoreDowntimes(member: Own, stored: Member['downtimes']): void {
  if (stored !== undefined) member.downtimes = { ...stored, ...member.downtimes };
}

/**
 * Marks the member as soaking because its record says so. The migration's new workflow only reports
 * that later.
 */
export function findSoaking(member: Own, position: number): void {
  if (member.stage === 'moving' && member.report?.phase == null) member.stage = 'soaking';
  if (member.stage === 'soaking') member.movedAs ??= position;
}
export function restoreEffect(member: Own, effect: Effect | undefined): void {
  member.earlierEffect = effect;
}

export function moveAs(member: Own, position: number): void {
  member.movedAs = position;
}

/** Restores a failure that an interrupted workflow has left. */
export function restoreFailure(member: Own, reason: string, isHandled: boolean): void {
  Object.assign(member, { stage: 'failed', reason });
  markHandled(member, isHandled);
}

/**
 * Applies a report to the member.
 * @param moved the number of members that have been cut over so far
 */
export function takeReport(member: Own, report: MemberReport, moved: number): void {
  const hasEnded = report.outcome !== null || report.failed === true;
  const { contact } = member;
  if (report.migrationId !== member.migrationId) {
    member.foreign = hasEnded ? null : report;
    if (member.migrationId === null) stopAsking(contact);
    return;
  }
  const isKnown = member.report?.migrationId === report.migrationId;
  if (isKnown && report.seq <= (member.report?.seq ?? 0)) return;
  // The migration was ending when the rollout found it. A new run continues from its record.
  const hasEndedUnfinished =
    report.failed || ['abandoned', 'superseded'].includes(report.outcome ?? '');
  if (contact.state === 'asked' && hasEndedUnfinished && member.report === null) {
    noteLost(contact);
    return;
  }
  noteHeard(contact, hasEnded);
  member.foreign = null;
  // Health from another phase, in which the node may have been down, says nothing about the
  // member's health now.
  if (member.report?.phase !== report.phase) noteHealth(member, null);
  member.report = report;
  const failure = failureOf(member, report);
  if (failure !== null) failMember(member, failure);
  else if (report.outcome !== null) endMember(member, report);
  else if (isSoaking(report)) {
    member.stage = 'soaking';
    member.movedAs ??= moved + 1;
  } else if (['pending', 'failed'].includes(member.stage)) member.stage = 'moving';
  if (member.failure.wantsRetry) retry(member);
}

/** Retries a member that failed or rolled back, at once or when its run has ended. */
export function retry(member: Own): void {
  retryAfterEnd(member, isGoingBack(member));
  if (member.turn.is === 'cancelled') noteTurn(member, 'forward');
  if (member.failure.wantsRetry) return;
  if (isOpen(member)) member.stage = 'moving';
  else if (member.record.namesMigration === undefined || isSpent(member.report)) {
    beginAnew(member);
  } else {
    // The member may be in transition, and would then never pass the checks for a pending member.
    Object.assign(member, { stage: 'moving', report: null, reason: null });
    noteLost(member.contact);
  }
}

/**
 * Records that the member was sent a resume. The reported failure is over once the resume arrives.
 */
export function noteResume(member: Own): void {
  const { report } = member;
  if (report?.waiting == null || !needsOperator.includes(report.waiting.kind)) return;
  noteResumedFailure(member, report.waiting.sinceMs);
  member.report = withoutResumedFailure(member, report);
}

/**
 * Removes a failure that was resumed from the report. If that failure were mistaken for a new
 * failure, the cluster would lose its slot while the member moves.
 */
export function withoutResumedFailure(member: Member, report: MemberReport): MemberReport {
  const { kind = '', sinceMs } = report.waiting ?? {};
  const isResumed = needsOperator.includes(kind) && sinceMs === member.failure.resumedMs;
  return isResumed ? { ...report, waiting: null } : report;
}

/**
 * Makes the member pending again. If its last migration was rolled back, the next attempt is a new
 * migration.
 */
export function beginAnew(member: Own): void {
  const { spec, step, attempt, checked, migrationId, report } = member;
  const isNext = migrationId !== null && isSpent(report);
  const { downtimeMs } = migrationEffect(member);
  const downtimes =
    isNext && downtimeMs ? { ...member.downtimes, [migrationId]: downtimeMs } : member.downtimes;
  Object.assign(member, new Member(spec, step), {
    earlierEffect: undefined,
    downtimes,
    attempt: attempt + (isNext ? 1 : 0),
  });
  noteSize(member, checked.size);
}

function failMember(member: Own, reason: string): void {
  const isKnown = member.stage === 'failed';
  if (!isKnown) markHandled(member, false);
  member.stage = 'failed';
  // A member that rolls back after a failure keeps the reason of that failure.
  const { report } = member;
  const keepsReason = report?.outcome === 'rolled-back' && member.reason !== goesBackText(report);
  if (!isKnown || !keepsReason) member.reason = reason;
}

function goesBackText({ reason }: MemberReport): string {
  return `it rolls back${reason === null ? '' : `: ${reason}`}`;
}

function endMember(member: Own, { outcome, reason }: MemberReport): void {
  if (outcome === 'finalized') {
    member.stage = 'finalized';
    return;
  }
  member.movedAs = null;
  if (outcome === 'abandoned') return becomeSkipped(member, reason);
  if (member.back?.next === 'again') return beginAnew(member);
  member.stage = member.back?.next === 'skip' ? 'skipped' : 'rolled-back';
  member.reason ??= reason;
}

function failureOf(member: Member, report: MemberReport): string | null {
  const { outcome, waiting, reason, failed, rollingBack } = report;
  const why = reason === null ? '' : `: ${reason}`;
  if (failed) return `its migration failed${why}`;
  if (isAdopted(report)) return member.back === null ? (reason ?? '') : null;
  if (outcome === 'abandoned' || outcome === 'superseded') return `its migration is ${outcome}`;
  if (outcome === 'rolled-back' && member.back === null) return `it rolled back${why}`;
  if (report.seq === member.details.restartedSeq) return `it could not be started at first${why}`;
  if (outcome !== null) return null;
  if (waiting !== null && needsOperator.includes(waiting.kind)) return waiting.reason;
  if (member.turn.is === 'cancelled') return 'its rollback was cancelled';
  const wantsBack = member.stage === 'soaking' && waiting?.kind === 'lease';
  return (rollingBack || wantsBack) && member.back === null ? goesBackText(report) : null;
}

/**
 * Marks a member for its rollback. A member that never began, or has nothing left on its machine,
 * counts as rolled back at once.
 * @param position the position among the cutovers to assign if the member is soaking and has no
 *   position yet
 */
export function rollBackMember(member: Own, back: Rollback, position: number | null = null): void {
  const { migrationId, report } = member;
  const hasNothing =
    report?.phase === null && !isOpen(member) && member.record.namesMigration === undefined;
  const isBack = migrationId === null || hasNothing || report?.outcome === 'rolled-back';
  const stage = isBack ? 'rolled-back' : isBeginning(member) ? 'moving' : member.stage;
  Object.assign(member, { stage, back, reason: back.reason });
  if (member.turn.is !== 'cancelled') return;
  // The member serves again, so the group is checked before the member rolls back.
  noteTurn(member, 'forward');
  if (report !== null && isOpen(member)) {
    member.stage = isSoaking(report) ? 'soaking' : 'moving';
    if (isSoaking(report)) member.movedAs ??= position;
  }
}

/** When all members roll back, sets the final stage of a member that has nothing to roll back. */
export function leaveBehind(member: Own, reason: string): void {
  if (member.stage === 'pending') skipUnbegun(member, `rolled back: ${reason}`);
  else if (member.stage === 'failed' && member.report?.outcome === 'rolled-back')
    member.stage = 'rolled-back';
  else if (isAdopted(member.report)) member.stage = 'skipped';
}

/**
 * Accepts a rollback that began without this workflow's order, so that it does not count as a
 * failure.
 */
export function acceptRollback(member: Own, back: Rollback): void {
  member.back = back;
}

/**
 * Treats a rollback that a person requested directly from the member as if the rollout had ordered
 * it.
 */
export function adoptRollback(member: Own, { by, reason }: Reasoned): void {
  Object.assign(member, { back: { by, reason, next: 'out', sentMs: Date.now() }, reason });
  noteOrdered(member, 'rollback');
  retryAfterEnd(member, false);
}

/** Forgets the member's rollback, because an operator has replaced it with a finalize. */
export function forgetRollback(member: Own): void {
  if (member.back === null) return;
  Object.assign(member, { back: null, reason: null });
  forgetRollbackOrder(member);
}

export function noteRollbackSent(member: Own, back: Omit<Rollback, 'sentMs'>): void {
  member.reason = back.next === 'again' ? null : back.reason;
  member.back = { ...(member.back ?? back), sentMs: Date.now() };
}

/** Repeats the rollback of a member whose rollback has failed, and retries any other member. */
export function continueMember(member: Own): void {
  if (member.back?.next === 'out' && member.stage === 'failed')
    member.back = { ...member.back, sentMs: null };
  else retry(member);
}

/**
 * Causes a failed migration to be restarted if its workflow is gone. A workflow that still runs
 * sends a new report instead.
 */
export function restartIfLost(member: Own): void {
  member.report &&= { ...member.report, waiting: null };
  noteLost(member.contact);
}

/**
 * Cancels the member's rollback. The member then waits for an operator, and the failure policy does
 * not apply.
 */
export function cancelRollback(member: Own): void {
  noteTurn(member, 'cancelled');
  forgetRollbackOrder(member);
  markHandled(member, true);
  retryAfterEnd(member, false);
  Object.assign(member, { stage: 'failed', back: null });
}

/**
 * Withdraws the rollback of a member that still soaks and waits for its turn. Other members are
 * unchanged.
 */
export function withdrawRollback(member: Own): void {
  if (member.stage === 'soaking' && member.back?.sentMs === null)
    Object.assign(member, { back: null, reason: null });
}

export function becomeSkipped(member: Own, reason: string | null): void {
  Object.assign(member, { stage: 'skipped', reason });
}

function skipUnbegun(member: Own, reason: string | null): void {
  Object.assign(member, { stage: 'skipped', migrationId: null, foreign: null, reason });
}

export function skipForOperator(member: Own): void {
  skipUnbegun(member, member.reason ?? namelessSkipText);
  noteSkippedByOperator(member);
}

export function skipAsGone(member: Own): void {
  skipUnbegun(member, member.removal.givenUpAsGone?.reason ?? null);
  Object.assign(member, { report: null, back: null });
  withdrawFinalize(member);
  stopAsking(member.contact);
}

/** Counts a member as finalized if it is already at its target, or not worth a compaction. */
export function becomeUnneeded(member: Own, reason: string | null): void {
  Object.assign(member, { stage: 'finalized', movedAs: 0, reason });
}

export function beginUpgrade(member: Own): void {
  Object.assign(member, new Member(member.spec, 'binary'));
}
