/** What a rollout stores about each member, and how a later workflow takes it over (OPS-16). */
import type { BindingView } from '../../activities/messages/migration.ts';
import { totalEffect } from '../../core/migration/compaction.ts';
import { without } from '../../core/without.ts';
import type { KeptMember } from '../../schemas/checkpoint/kept-run.ts';
import {
  isAutomaticFinalize,
  noteNoWrites,
  noteOrdered,
  restoreFinalize,
} from './member/ordered.ts';
import {
  acceptRollback,
  findSoaking,
  moveAs,
  restoreEffect,
  restoreFailure,
} from './member/progress.ts';
import { isOpen, isSoaking, migrationEffect, type Member, type Rollback } from './members.ts';
import { areFound, endPreflight, rollsBackAll } from './parts/stages.ts';
import type { Takeover } from './parts/takeover.ts';
import { noteTransfer } from './parts/transfer.ts';
import { rollBack } from './rollbacks.ts';
import { decisionAbout, lastCutover, memberNamed, membersAt, type ClusterState } from './state.ts';
import { mostStepDowns } from './step-downs.ts';

export function storedMember(state: ClusterState, member: Member): KeptMember {
  const { spec, migrationId, movedAs, stage, reason, report, ordered, failure } = member;
  const { final: decided } = ordered;
  // An automatic finalize is not stored, because the policy will decide it again. It is stored once
  // it was sent, because some members may have been finalized.
  const isLasting =
    decided && (decided.sentMs !== null || !decided.isAutomatic || decided.isRequested);
  const final = isLasting && {
    final: {
      by: decided.by,
      isSent: decided.sentMs !== null,
      ...(isAutomaticFinalize(decided) && { isOfWave: true as const }),
    },
  };
  const earlier = areFound(state) ? undefined : state.takeover.members[spec.member];
  if (earlier !== undefined) return { ...earlier, ...final };
  const isLeft = stage === 'failed' && report?.outcome === 'rolled-back';
  return {
    size: member.checked.size,
    migrationId,
    movedAs,
    ...totalEffect([{ effect: migrationEffect(member) }]),
    ...(ordered.noWrites && { noWrites: ordered.noWrites }),
    ...final,
    ...(isLeft && { failure: { reason: reason ?? '', isHandled: failure.isHandled } }),
  };
}

/** The stored data about the member's current migration; undefined if the store has none. */
function keptOf({ takeover }: ClusterState, { spec, migrationId }: Member): KeptMember | undefined {
  const kept = takeover.members[spec.member];
  return migrationId !== null && kept?.migrationId === migrationId ? kept : undefined;
}

/**
 * Marks a member as soaking if its record says so. Otherwise a deadline or the end of a window
 * would roll the member back as if it were in progress.
 */
export function restoreSoaking(state: ClusterState, member: Member, record: BindingView): void {
  if (isSoaking(record) && !record.rollingBack) findSoaking(member, lastCutover(state) + 1);
}

/** Applies the stored effects, order of cutovers and finalizes, once the members are found. */
export function restoreMembers(state: ClusterState): void {
  const moved = state.members.filter(({ movedAs }) => Boolean(movedAs));
  const earlier = (one: Member): number => keptOf(state, one)?.movedAs ?? Number.MAX_SAFE_INTEGER;
  const inOrder = moved.toSorted((a, b) => earlier(a) - earlier(b));
  for (const [n, member] of inOrder.entries()) moveAs(member, n + 1);
  for (const member of state.members) {
    const { effect, final, noWrites = null } = keptOf(state, member) ?? {};
    noteNoWrites(member, noWrites);
    restoreEffect(member, effect);
    const isDue = member.stage === 'soaking' && member.back === null && !rollsBackAll(state);
    if (final !== undefined && isDue) restoreFinalize(member, final);
  }
}

/**
 * Keeps a rolled-back member waiting for an operator, if it was waiting before the interruption.
 * @returns whether the member was waiting
 */
export function staysBack(state: ClusterState, member: Member): boolean {
  const { migrationId, report, spec } = member;
  if (rollsBackAll(state) || isOpen(member)) return false;
  // `obeyRollbacks` keeps this member rolled back.
  if (decisionAbout(state, member, 'rolled-back') !== undefined) return true;
  if (state.takeover.isRetried) return false;
  // A migration that had changed nothing has left no record.
  const isBack =
    report?.outcome === 'rolled-back' || (migrationId === null && member.stage === 'pending');
  const back = state.takeover.rollbacks.find(
    (one) => one.member === spec.member && one.migrationId === (migrationId ?? one.migrationId),
  );
  const { failure } = keptOf(state, member) ?? {};
  if (isBack && back?.next === 'out') rollBack(state, spec.member, back);
  else if (isBack && failure) restoreFailure(member, failure.reason, failure.isHandled);
  else return false;
  return true;
}

/**
 * The failures that wait for an operator. A resume retries these failures, but a handover after an
 * upgrade keeps them.
 */
export function failuresOf(state: ClusterState): Takeover['failures'] {
  if (!areFound(state)) return state.takeover.failures;
  const { preflight } = state.stages;
  const failed = membersAt(state, 'failed')
    .filter(({ failure }) => failure.isHandled && !failure.wantsRetry)
    .map(({ spec, reason }) => [spec.member, reason ?? ''] as const);
  const { reason = '', remedy = '' } = preflight.is === 'failed' ? preflight.waiting : {};
  return {
    ...(failed.length > 0 && { failed: Object.fromEntries(failed) }),
    ...(preflight.is === 'failed' && { preflight: { reason, remedy } }),
  };
}

/** Restores the checkpoint's failures. Call this function once the members are found. */
export function restoreFailures(state: ClusterState): void {
  const { failed = {}, preflight, heldLeader = '' } = state.takeover.failures;
  const leader = memberNamed(state, heldLeader);
  if (leader !== undefined) {
    const isRollback = leader.stage === 'soaking' || leader.back !== null;
    const round = { isRollback, requests: 0, stepDowns: mostStepDowns, term: '', isHeld: true };
    noteTransfer(state, { atMs: 0, from: heldLeader, problem: null, round });
  }
  for (const [name, reason] of Object.entries(failed)) {
    const member = memberNamed(state, name);
    if (member?.stage === 'pending' || member?.stage === 'failed')
      restoreFailure(member, reason, true);
  }
  if (preflight !== undefined)
    endPreflight(state, { is: 'failed', waiting: { kind: 'failed', ...preflight } });
}

/**
 * If the rollout itself ordered the rollback that the member's record shows, restores that order.
 */
export function restoreRollback(state: ClusterState, member: Member): void {
  const back = storedRollbackOf(state, member);
  if (back === undefined) return;
  acceptRollback(member, back);
  noteOrdered(member, 'rollback');
}

export function storedRollbackOf(state: ClusterState, member: Member): Rollback | undefined {
  const found = state.takeover.rollbacks.find(
    (one) => one.member === member.spec.member && one.migrationId === member.migrationId,
  );
  return found && { ...without(found, ['member', 'migrationId']), sentMs: Date.now() };
}
