/** A rollout's view of its members, each from the newest report of its migration. Pure. */
import type { Marked } from '../../activities/contract.ts';
import { isNodeDown, type MigrationMode } from '../../core/phases.ts';
import type { Candidate, MemberHealth } from '../../core/raft/quorum.ts';
import { codeOfWait } from '../../core/text/frozen-texts.ts';
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import type {
  Decision,
  MemberReport,
  MemberSize,
  MemberStage,
  MemberStatus,
  SentMemberReport,
} from '../messages.ts';

export class Member {
  readonly spec: RolloutMember;
  stage: MemberStage = 'pending';
  step: 'storage' | 'binary';
  /** The number of its migrations so far in this step, which is part of their ids. */
  attempt = 1;
  /** Null if none has been started, or if the next migration is a new one. */
  migrationId: string | null = null;
  report: MemberReport | null = null;
  /** Another migration of the replica that is running now. */
  foreign: MemberReport | null = null;
  contact: Contact = { state: 'none', sinceMs: 0, tries: 0, isRecalled: false };
  /** The migration mode in its record; null if unknown. */
  mode: MigrationMode | null = null;
  size: MemberSize | null = null;
  reason: string | null = null;
  standing: MemberHealth | null = null;
  /**
   * Its position among the rollout's verified cutovers; 0 if it moved before the rollout, and null
   * if it is not cut over.
   */
  movedAs: number | null = null;
  back: Rollback | null = null;
  /**
   * Whether its record names its migration; `maybe`: it has been allowed to begin. A run that fails
   * before it has taken the replica again does not report that.
   */
  isRecorded?: 'yes' | 'maybe';
  /**
   * It has reported that it is rolling back. `cancelled` means that it then reported that it no
   * longer is.
   */
  turn?: 'back' | 'cancelled' | undefined;
  /** The rollout has ordered it to roll back. */
  isOrderedBack?: boolean;
  /** The last cancel of a rollback that it has reported. */
  cancelledMs?: number;
  /** When the failure began that was resumed last. Reports that still name it are outdated. */
  resumedFailureMs?: number;
  /** Who finalizes it, and when that was sent. */
  final: {
    readonly by: string;
    readonly sentMs: number | null;
    readonly isAutomatic?: true;
  } | null = null;
  /** The last step that its migration has reported, for a run that replaces it (CUT-20). */
  lastSeen?: Marked['lastSeen'];
  /** Its machine went back in time during this migration. */
  wasReverted?: boolean;
  /** An operator has skipped it. */
  isLeftOut?: boolean;
  /** True if the member was found in its soak, or on its way back, which no pause interrupts. */
  isFoundSettled?: boolean;
  /** It has left its group, and an operator has skipped it (departures.ts). */
  givenUp?: Decision;
  /** The last request to give it up has found it rebuilt, and still in its group. */
  isRebuilt?: boolean;
  /** The number of its last report that named a pause during a step. */
  pausedSeq?: number;
  /** The storage host's alarms in its last report. */
  alarms?: readonly string[] | undefined;
  /** As in its last report. */
  outage?: SentMemberReport['outage'];
  /** The number of its last report that named a start which it had repeated by itself. */
  restartedSeq?: number;
  /** The failure policy has been applied to this member's failure. */
  isHandled = false;
  /** To be tried again once its run has ended. */
  wantsRetry = false;
  /** Paused by this rollout, and not resumed since. */
  isPaused = false;
  /** True if the member's machine may keep an earlier workflow's pause. */
  mayBePaused?: boolean;
  /** The permission that was given last: for which proof, and when. */
  granted: { readonly digest: string; readonly atMs: number } | null = null;

  constructor(spec: RolloutMember, step: Member['step']) {
    this.spec = spec;
    this.step = step;
  }
}

/** The contact with the workflow of its migration. */
export interface Contact {
  /** `asked`: it was found running, and has not reported yet. `lost`: none runs. */
  state: 'none' | 'started' | 'asked' | 'heard' | 'lost';
  /** When it was heard from, started or asked. */
  sinceMs: number;
  /** How many queries went unanswered. */
  tries: number;
  /** True if the binding record has no open migration, so only the outcome is awaited. */
  isRecalled: boolean;
}

export interface Rollback {
  readonly by: string;
  readonly reason: string;
  /**
   * `again`: it is retried. `out`: it stays out for good. `skip`: nothing is left to decide
   * afterwards.
   */
  readonly next: 'again' | 'out' | 'skip';
  /** When that was last sent; null if not yet. */
  readonly sentMs: number | null;
  /** The rollout's pause count when this was decided. Only a later pause delays it. */
  readonly pauses?: number;
}

/** Whether a migration of it may be running. */
export function isOpen({ migrationId, report }: Member): boolean {
  return migrationId !== null && report?.outcome == null && report?.failed !== true;
}

/** Whether it has failed, its probes fail, or its machine does not answer. */
export function isTroubled({ stage, report }: Member): boolean {
  return (
    stage === 'failed' ||
    report?.soakProblem != null ||
    report?.waiting?.kind === 'host-unreachable'
  );
}

/** Whether it was started, and not heard from yet. */
export function isBeginning({ stage, migrationId }: Member): boolean {
  return stage === 'pending' && migrationId !== null;
}

/**
 * Whether it was paused by anyone, including its own operators or an earlier run of the rollout.
 */
export function isWaitingPaused({ report, pausedSeq }: Member): boolean {
  return report?.waiting?.kind === 'paused' || (report !== null && report.seq === pausedSeq);
}

/** Whether it rolls back now, and will report its outcome. */
export function isGoingBack(member: Member): boolean {
  const { report } = member;
  if (report === null || !isOpen(member)) return false;
  // Without a phase it waits for its lock before it begins.
  const isAsking = report.waiting?.kind === 'lease' && report.phase !== null;
  return report.rollingBack || isAsking;
}

/**
 * Whether its node has failed to start. That counts only once, because a rollback that fails leads
 * to the same start again.
 */
export function hasFailedToStart({ report, isOrderedBack }: Member): boolean {
  const isStarting = report?.phase === 'start' || report?.phase === 'probe';
  if (!isStarting || report.waiting?.kind !== 'failed' || isOrderedBack === true) return false;
  // The node itself serves then, and a rollback would stop it and its dependents again.
  return codeOfWait(report.waiting) !== 'site.dependent-down';
}

/** Whether it is tried again as soon as it has rolled back, and needs no operator for that. */
export function isRetrying({ wantsRetry, report }: Member): boolean {
  return wantsRetry && !needsOperator.includes(report?.waiting?.kind ?? '');
}

/** Whether it was cut over at some time, and not rolled back since. */
export function isMoved({ stage, movedAs }: Member): boolean {
  return movedAs !== null && (stage === 'soaking' || stage === 'finalized');
}

/** Whether its migration has stopped its node, according to its last report. */
export function isDown(member: Member): boolean {
  return !candidateOf(member).staysUp && isNodeDown('stopped', member.report?.phase ?? null);
}

/** Whether it is stopped, its copy is proven, and it waits for the rollout's permission. */
export function awaitsCutoverDown(member: Member): boolean {
  const { phase, waiting } = member.report ?? {};
  return phase === 'swap' && waiting?.kind === 'approval' && !candidateOf(member).staysUp;
}

/** Whether an operator has ended its migration on the machine, after a repair by hand. */
export function isAdopted(report: MemberReport | null): boolean {
  return report?.outcome === 'abandoned' && report.phase === 'ended';
}

/** Whether its migration has ended without moving it, so only a new one can. */
export function isSpent(report: MemberReport | null): boolean {
  return report?.outcome === 'rolled-back' || isAdopted(report);
}

export function canGoBack({ stage, report, back, migrationId, foreign }: Member): boolean {
  if (back?.next === 'out' || isSpent(report)) return false;
  if (stage === 'pending') return migrationId !== null && foreign === null;
  return ['moving', 'soaking', 'failed'].includes(stage);
}

export function canBeSkipped(member: Member): boolean {
  const { stage, report, migrationId, foreign } = member;
  if (stage === 'rolled-back') return true;
  if (stage === 'pending') return migrationId === null || foreign !== null;
  const hasNoPhase = report?.phase == null && member.isRecorded !== 'yes';
  return stage === 'failed' && !isOpen(member) && (hasNoPhase || report?.phase === 'ended');
}

/** Describes the member for the rules of the group's quorum. */
export function candidateOf({ spec, mode, size, stage, report }: Member): Candidate {
  const staysUp = (mode ?? size?.mode ?? 'stopped') === 'live';
  return { member: spec.member, staysUp, isUnderWay: stage === 'moving' && report?.phase != null };
}

/** Applies a report to the member. @param moved members that have been cut over so far */
export function takeReport(member: Member, report: MemberReport, moved: number): void {
  const hasEnded = report.outcome !== null || report.failed;
  const { contact } = member;
  if (report.migrationId !== member.migrationId) {
    member.foreign = hasEnded ? null : report;
    if (member.migrationId === null) contact.state = 'heard';
    return;
  }
  const isKnown = member.report?.migrationId === report.migrationId;
  if (isKnown && report.seq <= (member.report?.seq ?? 0)) return;
  // It was about to end when it was found. The next migration continues from its record.
  const isLeft = report.failed || ['abandoned', 'superseded'].includes(report.outcome ?? '');
  if (contact.state === 'asked' && isLeft && member.report === null) {
    contact.state = 'lost';
    return;
  }
  if (hasEnded || !contact.isRecalled) Object.assign(contact, { state: 'heard', tries: 0 });
  member.foreign = null;
  // Its health in another phase, when it may have been down, says nothing about its health now.
  if (member.report?.phase !== report.phase) member.standing = null;
  member.report = report;
  const failure = failureOf(member, report);
  if (failure !== null) failMember(member, failure);
  else if (report.outcome !== null) endMember(member, report);
  else if (isSoaking(report)) {
    member.stage = 'soaking';
    member.movedAs ??= moved + 1;
  } else if (['pending', 'failed'].includes(member.stage)) member.stage = 'moving';
  if (member.wantsRetry) retry(member);
}

/** Retries a member that failed or rolled back, at once or when its run has ended. */
export function retry(member: Member): void {
  member.wantsRetry = isGoingBack(member);
  if (member.turn === 'cancelled') member.turn = undefined;
  if (member.wantsRetry) return;
  if (isOpen(member)) member.stage = 'moving';
  else if (member.isRecorded === undefined || isSpent(member.report)) {
    beginAnew(member);
  } else {
    // It may be in transition, so it would never pass the checks for a member that is to begin.
    Object.assign(member, { stage: 'moving', report: null, reason: null });
    member.contact.state = 'lost';
  }
}

/**
 * Notes that it has been sent a resume: the failure that it has reported is over once that arrives.
 */
export function noteResume(member: Member): void {
  const { report } = member;
  if (report?.waiting == null || !needsOperator.includes(report.waiting.kind)) return;
  member.resumedFailureMs = report.waiting.sinceMs;
  member.report = withoutResumedFailure(member, report);
}

/**
 * Removes a failure that was resumed from the report. If it were mistaken for a new failure, the
 * cluster would lose its slot while the member moves.
 */
export function withoutResumedFailure(member: Member, report: MemberReport): MemberReport {
  const { kind = '', sinceMs } = report.waiting ?? {};
  const isResumed = needsOperator.includes(kind) && sinceMs === member.resumedFailureMs;
  return isResumed ? { ...report, waiting: null } : report;
}

/**
 * Makes the member pending again. If its last migration was rolled back, the next one is a new
 * migration.
 */
export function beginAnew(member: Member): void {
  const { spec, step, attempt, size, migrationId, report } = member;
  const isNext = migrationId !== null && isSpent(report);
  Object.assign(member, new Member(spec, step), { attempt: attempt + (isNext ? 1 : 0), size });
  member.isOrderedBack = false;
  member.wasReverted = false;
  if (isNext) member.lastSeen = undefined;
}

function failMember(member: Member, reason: string): void {
  const isKnown = member.stage === 'failed';
  if (!isKnown) member.isHandled = false;
  member.stage = 'failed';
  // In that case the rollback was intended.
  if (!isKnown || member.report?.outcome !== 'rolled-back') member.reason = reason;
}

function endMember(member: Member, { outcome, reason }: MemberReport): void {
  if (outcome === 'finalized') {
    member.stage = 'finalized';
    return;
  }
  member.movedAs = null;
  if (outcome === 'abandoned') {
    Object.assign(member, { stage: 'skipped', reason });
    return;
  }
  if (member.back?.next === 'again') return beginAnew(member);
  member.stage = member.back?.next === 'skip' ? 'skipped' : 'rolled-back';
  member.reason ??= reason;
}

/** The reasons to wait that need an operator. */
export const needsOperator: readonly string[] = ['failed', 'held', 'cancelled'];

function failureOf(member: Member, report: MemberReport): string | null {
  const { outcome, waiting, reason, failed, rollingBack } = report;
  const why = reason === null ? '' : `: ${reason}`;
  if (failed) return `its migration failed${why}`;
  if (isAdopted(report)) return member.back === null ? (reason ?? '') : null;
  if (outcome === 'abandoned' || outcome === 'superseded') return `its migration is ${outcome}`;
  if (outcome === 'rolled-back' && member.back === null) return `it rolled back${why}`;
  if (report.seq === member.restartedSeq) return `it could not be started at first${why}`;
  if (outcome !== null) return null;
  if (waiting !== null && needsOperator.includes(waiting.kind)) return waiting.reason;
  if (member.turn === 'cancelled') return 'its rollback was cancelled';
  const wantsBack = member.stage === 'soaking' && waiting?.kind === 'lease';
  return (rollingBack || wantsBack) && member.back === null ? `it rolls back${why}` : null;
}

export function isSoaking({ phase }: Pick<MemberReport, 'phase'>): boolean {
  return phase === 'soak' || phase === 'soak-validate' || phase === 'finalize';
}

export function memberStatus(member: Member): MemberStatus {
  const { spec, stage, step, migrationId, report, size, reason, standing } = member;
  const { member: name, host } = spec;
  return { member: name, host, stage, step, migrationId, report, size, reason, standing };
}
