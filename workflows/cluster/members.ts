/**
 * A rollout's view of its members, each from the newest report of its migration. Pure.
 *
 * A member has no single union of stages, because its position, its rollback and its finalize all
 * outlast a failure and a retry.
 */
import { totalEffect, type Effect, type WithEffect } from '../../core/migration/compaction.ts';
import { isFailedStart } from '../../core/migration/failure-consequences.ts';
import { pausedLocally } from '../../core/migration/machine-notes.ts';
import { isNodeDown } from '../../core/phases.ts';
import type { Candidate } from '../../core/raft/quorum.ts';
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { MemberReport, MemberStage, MemberStatus, Passing } from '../messages.ts';
import { Checked } from './member/checked.ts';
import { Contact } from './member/contact.ts';
import { Details } from './member/details.ts';
import { FailureHandling } from './member/failure.ts';
import { Ordered } from './member/ordered.ts';
import { KnownRecord } from './member/record.ts';
import { Removal } from './member/removal.ts';
import { Turn } from './member/turn.ts';

/**
 * member/progress.ts changes the plain fields. Each part, from `contact` on, has its own file in
 * member/.
 */
export class Member {
  readonly spec: RolloutMember;
  readonly stage: MemberStage = 'pending';
  /** Why the member has failed, or was rolled back or skipped. */
  readonly reason: string | null = null;
  readonly step: 'storage' | 'binary';
  /**
   * The number of the member's migrations so far in this step. The number is part of each
   * migration's id.
   */
  readonly attempt: number = 1;
  /** Null if no migration has been started, or if the next attempt needs a new migration. */
  readonly migrationId: string | null = null;
  readonly report: MemberReport | null = null;
  /** Another migration of the replica that is running now. */
  readonly foreign: MemberReport | null = null;
  /**
   * The member's position among the rollout's verified cutovers; 0 if it moved before the rollout,
   * and null if it is not cut over.
   */
  readonly movedAs: number | null = null;
  /**
   * The rollout's decision to roll the member back. Without this decision, a rollback counts as a
   * failure.
   */
  readonly back: Rollback | null = null;
  /** The downtime of the member's rolled-back migrations, by migration id. */
  readonly downtimes?: Readonly<Record<string, number>> | undefined;

  /** The effect that the member's migration reported to an interrupted workflow. */
  readonly earlierEffect?: Effect | undefined;
  readonly contact: Readonly<Contact> = new Contact();
  readonly checked: Readonly<Checked> = new Checked();
  readonly record: Readonly<KnownRecord> = new KnownRecord();
  readonly details: Readonly<Details> = new Details();
  readonly ordered: Readonly<Ordered> = new Ordered();
  readonly failure: Readonly<FailureHandling> = new FailureHandling();
  readonly turn: Readonly<Turn> = new Turn();
  readonly removal: Readonly<Removal> = new Removal();

  constructor(spec: RolloutMember, step: Member['step']) {
    this.spec = spec;
    this.step = step;
  }
}

export interface Rollback extends Passing {
  readonly by: string;
  readonly reason: string;
  /**
   * What follows the rollback. `again`: the member is retried. `out`: it stays rolled back. `skip`:
   * it is skipped without an operator's decision.
   */
  readonly next: 'again' | 'out' | 'skip';
  /** When the rollback order was last sent; null if not yet. */
  readonly sentMs: number | null;
}

/** Whether the member's migration may be running. */
export function isOpen({ migrationId, report }: Member): boolean {
  return migrationId !== null && report?.outcome == null && report?.failed !== true;
}

/** Whether the member has failed, its probes fail, or its machine does not answer. */
export function isTroubled({ stage, report }: Member): boolean {
  return (
    stage === 'failed' ||
    report?.soakProblem != null ||
    report?.waiting?.kind === 'host-unreachable'
  );
}

/** Whether the member's migration was started, and has not reported yet. */
export function isBeginning({ stage, migrationId }: Member): boolean {
  return stage === 'pending' && migrationId !== null;
}

/**
 * Whether the member was paused by anyone, including its own operators or an earlier run of the
 * rollout.
 */
export function isWaitingPaused({ report, details: { pausedSeq } }: Member): boolean {
  // A resume of the rollout cannot lift a pause that was requested on the machine.
  if (report?.waiting?.code === pausedLocally) return false;
  return report?.waiting?.kind === 'paused' || (report !== null && report.seq === pausedSeq);
}

/** Whether an operator has paused the member's migration directly. */
export function hasOwnHold(member: Member): boolean {
  const { subject, holds = [] } = member.details.account ?? {};
  return isOpen(member) && holds.some((hold) => hold.subject === subject);
}

/** Whether the member is rolling back, and will report its outcome. */
export function isGoingBack(member: Member): boolean {
  const { report } = member;
  if (report === null || !isOpen(member)) return false;
  // A member that waits for the group's lock is about to roll back, unless its migration has no
  // phase yet.
  const isAsking = report.waiting?.kind === 'lease' && report.phase !== null;
  return report.rollingBack || isAsking;
}

/**
 * Whether the member's node has failed to start. The failure counts only once, because a failed
 * rollback leads to the same start again.
 */
export function hasFailedToStart({ report, ordered }: Member): boolean {
  if (report?.waiting?.kind !== 'failed' || ordered.isBack) return false;
  return isFailedStart(report.phase, report.waiting.code);
}

/** Whether the member is retried as soon as it has rolled back, without an operator. */
export function isRetrying({ failure, report }: Member): boolean {
  return failure.wantsRetry && !needsOperator.includes(report?.waiting?.kind ?? '');
}

/** Whether the member was cut over, and has not been rolled back since. */
export function isMoved({ stage, movedAs }: Member): boolean {
  return movedAs !== null && (stage === 'soaking' || stage === 'finalized');
}

/** Whether the member's node is stopped, according to its migration's last report. */
export function isDown(member: Member): boolean {
  return !candidateOf(member).staysUp && isNodeDown('stopped', member.report?.phase ?? null);
}

/**
 * Whether the member is stopped, has a proven copy, and waits for the rollout's permission to cut
 * over.
 */
export function awaitsCutoverDown(member: Member): boolean {
  const { phase, waiting } = member.report ?? {};
  return phase === 'swap' && waiting?.kind === 'approval' && !candidateOf(member).staysUp;
}

/** Whether an operator has ended the member's migration on the machine, after a manual repair. */
export function isAdopted(report: MemberReport | null): boolean {
  return report?.outcome === 'abandoned' && report.phase === 'ended';
}

/** Whether the member's migration ended without an operator, because its machine was reverted. */
export function isErased({ report, details }: Member): boolean {
  return report?.phase === null && details.account?.abandon === undefined;
}

/**
 * Whether an operator has abandoned the member's migration. The machine's record may still have the
 * migration open.
 */
export function isAbandoned({ stage, report }: Member): boolean {
  return stage === 'failed' && report?.outcome === 'abandoned' && !isAdopted(report);
}

/**
 * Whether the member's migration ended without moving the member. Only a new migration can move it
 * then.
 */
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
  const hasNoPhase = report?.phase == null && member.record.namesMigration !== 'yes';
  return stage === 'failed' && !isOpen(member) && (hasNoPhase || report?.phase === 'ended');
}

/** Describes the member for the rules of the group's quorum. */
export function candidateOf({ spec, checked: { mode, size }, stage, report }: Member): Candidate {
  const staysUp = (mode ?? size?.mode ?? 'stopped') === 'live';
  return { member: spec.member, staysUp, isUnderWay: stage === 'moving' && report?.phase != null };
}

/** The reasons to wait that need an operator. */
export const needsOperator: readonly string[] = ['failed', 'held', 'cancelled'];

export function isSoaking({ phase }: Pick<MemberReport, 'phase'>): boolean {
  return phase === 'soak' || phase === 'soak-validate' || phase === 'finalize';
}

/** The effect of the member's last migration, with the downtime of every attempt. */
export function memberEffect(member: Member): WithEffect {
  const { report, downtimes = {} } = member;
  const effect = migrationEffect(member);
  const { downtimeMs: last } = effect;
  const all = Object.values({
    ...downtimes,
    ...(report && last && { [report.migrationId]: last }),
  });
  const downtimeMs = all.reduce((sum, one) => sum + one, 0);
  return totalEffect([{ effect }, all.length > 0 ? { effect: { downtimeMs } } : null]);
}

/**
 * Combines the reported effect with the earlier effect, because a migration's new workflow lacks
 * the results of the steps that an earlier workflow ran.
 */
export function migrationEffect({ report, earlierEffect = {} }: Member): Effect {
  const { pendingBytes, downtimeMs: earlierMs = 0, ...space } = earlierEffect;
  const { effect = {}, rollingBack, outcome } = report ?? {};
  const isBack = rollingBack === true || outcome === 'rolled-back';
  const downtimeMs = Math.max(earlierMs, effect.downtimeMs ?? 0);
  const pending = pendingBytes !== undefined && !('freedBytes' in effect) && { pendingBytes };
  return {
    ...(!isBack && { ...space, ...pending }),
    ...effect,
    ...(downtimeMs > 0 && { downtimeMs }),
  };
}

export function memberStatus(member: Member): MemberStatus {
  const { spec, stage, step, migrationId, reason } = member;
  const { size, standing } = member.checked;
  const report = member.report && { ...member.report, ...memberEffect(member) };
  const { member: name, host } = spec;
  const moved = member.movedAs !== null && { movedAs: member.movedAs };
  return { member: name, host, stage, step, migrationId, report, size, reason, standing, ...moved };
}
