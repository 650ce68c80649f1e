/**
 * Decides what a rollout does next, and why it waits. The first rule that matches decides. Pure.
 * The workflow carries out the action and asks again, so each step that puts a member at risk is
 * based on a check of the group that is seconds old.
 *
 * rule                  applies when                     action                  stage
 * --------------------  -------------------------------  ----------------------  ------------
 * nextAction            abandoned, or the id is taken    end                     ended
 *                       the configuration is unread      read-rollout            preflight
 * toSettleInput         the store has answered           take-over               unchanged
 *                       a member is gone, or has joined  drop, amend             unchanged
 * toGiveUp              blocked before any member began  give-up                 preflight
 * untilVerified         only the store knows the input   await-store             preflight
 * toReach               a migration is silent or lost    attach                  unchanged
 * toFind                the members are not found yet    find-members            preflight
 * toEnd                 all members have ended           end, begin-second-step  ended
 * toBringBack           a stopped member can cut over    permit, roll-back       unchanged
 * toRollBack            a rollback was decided           roll-back               rolling-back
 * toFinalize            a finalize was decided           finalize                finalizing
 * toCheck               pending members are unchecked    preflight               preflight
 * toStop                a member failed or rolled back   handle-failure, wait    failed
 * toMove                a member moves or is pending     begin, permit           moving
 * untilUnsealed         a soaking server may be sealed   check-group             soaking
 * untilFinalizePassed   a gate holds back a finalize     wait                    finalizing
 * afterRefusedFinalize  a member would refuse it         finalize-again, wait    soaking
 * toSoak                otherwise                        end-soak, wait          soaking
 *
 * These are the main actions and the usual stages; `stageOf` (state.ts) derives the stage. Before a
 * member is put at risk, group-risk.ts adds `check-group` and `transfer`, and gates.ts adds the
 * waits for gates.
 *
 * The rules ask held.ts whether a pause, a freeze or a closed window delays their action. The
 * failure policy applies during all three, and so do rollbacks at a deadline or a window's end.
 *
 * Two things are decided outside this loop: departures.ts finds the members that are gone, and
 * replaced-members.ts gives up those that were replaced. After a workflow was lost, a resume or the
 * fleet starts a new one, which continues through `take-over` (checkpoint.ts) and `find-members`.
 */
import { isSpared } from '../../core/migration/compaction.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { lastEnd, waitFor } from '../shared/actions.ts';
import { memberWait, paused, sendAgainMs, withoutSlot, type ClusterAction } from './action.ts';
import { giveUpMs, toGiveUp } from './blocked.ts';
import { afterRefusedFinalize } from './finalize-check.ts';
import { behindGates, gatesEndMs, untilFinalizePassed, whileSoakStands } from './gates.ts';
import { atRisk, checkAgainMs, freshCheck, unlessFoundDown } from './group-risk.ts';
import {
  finalizeOf,
  permissionOf,
  whileClosed,
  whileFrozen,
  whileFrozenAndUp,
  whilePaused,
} from './held.ts';
import { lowSpaceText, untilRoom } from './low-space.ts';
import { isGone } from './member/removal.ts';
import {
  awaitsCutoverDown,
  candidateOf,
  isBeginning,
  isDown,
  isGoingBack,
  isOpen,
  isWaitingPaused,
  needsOperator,
  type Member,
} from './members.ts';
import type { Finding } from './parts/stages.ts';
import { goBack, toRollBack } from './rollback-rules.ts';
import {
  awaitsTurn,
  deadlineMsOf,
  goingBack,
  haveAllEnded,
  isChecked,
  isFleetRollback,
  isPausedFor,
  lacksMembership,
  lacksSlot,
  memberNamed,
  membersAt,
  rolloutOf,
  waitsForSlot,
  type ClusterState,
} from './state.ts';
import { stoppedRemedy, whyStopped } from './status.ts';
import { whileLeaderIsDue } from './step-downs.ts';
import { untilUnsealed } from './unsealing.ts';

/**
 * How long a member may be silent before the rollout asks whether its workflow still runs. The
 * three limits apply right after a query, during a migration, and while the member is idle.
 */
const answerMs = 5_000;
const silenceMs = 10 * 60_000;
const idleSilenceMs = 60 * 60_000;

/**
 * The delay before checking whether another migration still owns a member. It doubles each time.
 */
const firstAskMs = 1_000;
const longestAskMs = 60_000;

/** The next time at which the next action may change even without any news. */
export function alarmMs(state: ClusterState, nowMs: number): number {
  // With `atWindowEnd: detach`, the end of a window also affects a member that waits for something
  // else.
  const times = [deadlineMsOf(state), giveUpMs(state), state.window?.untilMs ?? Infinity];
  const silences = membersToReach(state).map(silentUntilMs);
  return Math.min(...times.filter((ms) => ms > nowMs), ...silences);
}

export function nextAction(state: ClusterState, nowMs: number): ClusterAction {
  if (state.controls.abandon !== null || state.takeover.conflict !== undefined)
    return { do: 'end', outcome: 'abandoned' };
  const { lifecycle } = state.stages;
  switch (lifecycle.is) {
    case 'unread':
      return { do: 'read-rollout' };
    case 'finding':
      return (
        toSettleInput(state) ??
        toGiveUp(state, nowMs) ??
        (lifecycle.hasAsked ? (untilVerified(state) ?? toReach(state, nowMs)) : null) ??
        toFind(state, lifecycle, nowMs)
      );
    case 'migrating':
      return toSettleInput(state) ?? toGiveUp(state, nowMs) ?? toMigrate(state, nowMs);
    case 'recording':
    case 'ended':
      break;
  }
  throw new Error('a rollout decides nothing after its outcome');
}

/** Applies the store's answer and changes of the members, on which every other rule relies. */
function toSettleInput(state: ClusterState): ClusterAction | null {
  if (state.takeover.answer !== undefined)
    return { do: 'take-over', recalled: state.takeover.answer };
  // Wait for the store only until it is reported as unavailable. The rollout can still find its
  // members and roll them back without the store.
  if (state.storing.stage === 'reading' && state.log.problem === null) return { do: 'await-store' };
  if (state.departed.dropsDeletedFor !== undefined)
    return { do: 'give-up-deleted', by: state.departed.dropsDeletedFor };
  const left = state.members.find((one) => isGone(one) && one.stage !== 'skipped');
  if (left !== undefined) return { do: 'drop', member: left.spec.member };
  return state.controls.amendment === undefined
    ? null
    : { do: 'amend', members: state.controls.amendment };
}

/**
 * Waits for the store if the input cannot be verified otherwise. Without the store, only an open
 * record can show that this input belongs to the rollout. If there is no such record, no node is
 * down, so the members that have ended can be queried after the store has answered.
 */
function untilVerified(state: ClusterState): ClusterAction | null {
  if (state.storing.stage !== 'reading') return null;
  const hasOpenRecord = state.members.some(({ record }) => record.namesMigration === 'yes');
  const hasEnded = state.members.some(({ contact }) => contact.awaitsOutcome);
  return hasEnded && !hasOpenRecord ? { do: 'await-store' } : null;
}

function toMigrate(state: ClusterState, nowMs: number): ClusterAction {
  return (
    toReach(state, nowMs) ??
    toEnd(state) ??
    toBringBack(state, nowMs) ??
    toRollBack(state, nowMs) ??
    toFinalize(state, nowMs) ??
    toCheck(state, nowMs) ??
    toStop(state, nowMs) ??
    toMove(state, nowMs) ??
    untilUnsealed(state, nowMs) ??
    whileFrozen(state, finalizeOf(state), nowMs) ??
    untilFinalizePassed(state, nowMs) ??
    afterRefusedFinalize(state, nowMs) ??
    whileSoakStands(state, nowMs) ??
    toSoak(state, nowMs)
  );
}

/**
 * Whether a failed member is left alone. A new run of a failed member would retry its step,
 * although the fleet has given the cluster's slot away. Such a run is therefore started only after
 * a resume, or for a rollback.
 */
function isLeftFailed(state: ClusterState, { stage, back, report }: Member): boolean {
  const needsSlot = state.fleet.coordinator !== null;
  return (
    needsSlot &&
    stage === 'failed' &&
    back === null &&
    needsOperator.includes(report?.waiting?.kind ?? '')
  );
}

function membersToReach(state: ClusterState): Member[] {
  return state.members.filter((one) => isOpen(one) && !isLeftFailed(state, one));
}

/**
 * The time at which to ask the member again whether its migration still runs; Infinity for never.
 */
function silentUntilMs(member: Member): number {
  const { contact, stage, foreign } = member;
  if (contact.state === 'lost') return 0;
  if (foreign !== null) return Infinity;
  const isIdle = stage === 'soaking' || stage === 'failed';
  const limitMs = isIdle ? idleSilenceMs : silenceMs;
  const patienceMs =
    contact.state === 'asked' ? Math.min(limitMs, answerMs * 2 ** contact.tries) : limitMs;
  return contact.sinceMs + patienceMs;
}

/** Queries a silent migration, or starts it again if its workflow is gone. */
function toReach(state: ClusterState, nowMs: number): ClusterAction | null {
  const silent = membersToReach(state).find((one) => nowMs >= silentUntilMs(one));
  return silent === undefined ? null : { do: 'attach', member: silent.spec.member };
}

function toFind(state: ClusterState, { hasAsked, away }: Finding, nowMs: number): ClusterAction {
  if (away.length > 0) {
    const reason = away.map(({ reason: why }) => why).join('; ');
    const remedy = 'start the agents of these machines';
    const waiting = { kind: 'host-unreachable', reason, remedy } as const;
    return { do: 'wait-for-agents', waiting, hosts: away.map(({ host }) => host) };
  }
  if (!hasAsked) return { do: 'find-members' };
  const silent = state.members
    .filter(({ contact }) => ['asked', 'started'].includes(contact.state))
    // A member's final report may arrive before the server has confirmed the signal that asked for
    // it.
    .filter((one) => one.report === null || isOpen(one))
    // The report of a failure may also arrive early, and a failed member is not asked again.
    .filter((one) => !isLeftFailed(state, one));
  if (silent.length === 0) return { do: 'go-on' };
  const reason = 'the earlier migrations have not reported yet';
  // A migration that does not belong to the rollout may end without a report.
  const asked = silent.filter((one) => !isOpen(one)).map(({ contact }) => contact.sinceMs);
  const untilMs = Math.min(...asked.map((sinceMs) => sinceMs + answerMs));
  if (nowMs >= untilMs) return { do: 'find-members' };
  return waitFor({ kind: 'member', reason, remedy: 'wait' }, untilMs);
}

function toEnd(state: ClusterState): ClusterAction | null {
  if (!haveAllEnded(state)) return null;
  const { members } = state;
  const { shape } = rolloutOf(state).policy;
  const finalized = membersAt(state, 'finalized');
  const isStaged = shape === 'staged';
  if (isStaged && finalized.some(({ step }) => step === 'storage')) {
    return { do: 'begin-second-step' };
  }
  if (finalized.length === members.length) return { do: 'end', outcome: 'finalized' };
  // A member that has reached the second step has had its storage migrated permanently.
  const isMovedInPart = isStaged && members.some(({ step }) => step === 'binary');
  const isPartly = !finalized.every(isSpared) || isMovedInPart;
  return { do: 'end', outcome: isPartly ? 'partly' : 'rolled-back' };
}

/** Cuts over or rolls back a member that is down, without waiting for the others (AVAIL-5). */
function toBringBack(state: ClusterState, nowMs: number): ClusterAction | null {
  const member = membersAt(state, 'moving').find(awaitsCutoverDown);
  if (member?.back !== null || isPausedFor(state, 'bring-back')) return null;
  const isStopped = membersAt(state, 'failed', 'rolled-back').length + goingBack(state).length > 0;
  if (!isStopped && !awaitsTurn(state)) return toCutOver(state, member, nowMs);
  return goBack(
    member,
    {
      next: 'again',
      reason: isStopped ? 'its rollout has stopped at another member' : 'its fleet rolls back',
    },
    nowMs,
  );
}

function toFinalize(state: ClusterState, nowMs: number): ClusterAction | null {
  const final = membersAt(state, 'soaking').filter((one) => one.ordered.final !== null);
  const action = finalizeOf(state);
  if (final.length === 0 || (whilePaused(state, action) ?? whileFrozen(state, action, nowMs)))
    return null;
  // The later rules must still handle failures and stopped members.
  if (untilFinalizePassed(state, nowMs) !== null) return null;
  const untilMs = Math.min(...final.map((one) => (one.ordered.final?.sentMs ?? 0) + silenceMs));
  // The checks may take long, and a stopped member would wait for them (AVAIL-5).
  const isOneDown =
    !isPausedFor(state, 'bring-back') &&
    membersAt(state, 'moving').some((one) => isDown(one) || mayBeDown(one, nowMs));
  if (nowMs >= untilMs) return isOneDown ? null : { do: 'finalize' };
  const standing = untilResumed(state, final);
  if (standing !== null) return standing;
  const names = final.map(({ spec }) => spec.member).join(', ');
  const reason = `${names}: finalizing${soakProblemsText(final)}`;
  return waitFor({ kind: 'member', reason, remedy: 'wait' }, untilMs);
}

/**
 * Whether the member's node may be down. A member does not report each step, so the node may be
 * down at any time between its permission and its soak.
 */
function mayBeDown(member: Member, nowMs: number): boolean {
  const { report } = member;
  const { granted } = member.ordered;
  const isPermitted = granted !== null && nowMs < granted.atMs + silenceMs;
  return !candidateOf(member).staysUp && (report?.phase != null || isPermitted);
}

/** Runs the preflight of all pending members before any of them begins. */
function toCheck(state: ClusterState, nowMs: number): ClusterAction | null {
  if (waitsForSlot(state, nowMs)) return withoutSlot;
  const isUnderWay = membersAt(state, 'moving').length > 0 || state.members.some(isBeginning);
  if (isChecked(state) || isUnderWay) return null;
  const { preflight } = state.stages;
  if (preflight.is === 'failed') return waitFor(preflight.waiting);
  if (preflight.is === 'waiting' && nowMs < preflight.untilMs)
    return waitFor(preflight.waiting, preflight.untilMs);
  return { do: 'preflight' };
}

/** Waits for an operator after a member has failed or was rolled back. */
function toStop(state: ClusterState, nowMs: number): ClusterAction | null {
  const undecided = membersAt(state, 'failed', 'rolled-back');
  if (undecided.length === 0) return null;
  const failed = undecided.find(({ stage, failure }) => stage === 'failed' && !failure.isHandled);
  if (failed !== undefined) return { do: 'handle-failure', member: failed.spec.member };
  // A member that rolls back by itself needs the group's lock, which a member in progress holds.
  const [moving] = membersAt(state, 'moving');
  if (moving !== undefined && undecided.some(isGoingBack)) {
    return goBack(moving, { next: 'again', reason: 'another member is rolling back' }, nowMs);
  }
  const reason = undecided.map((member) => whyStopped(state, member)).join('; ');
  return waitFor({ kind: 'stopped', reason, remedy: stoppedRemedy(state) });
}

function toMove(state: ClusterState, nowMs: number): ClusterAction | null {
  const beginning = state.members.find(isBeginning);
  if (beginning !== undefined) return untilBegun(state, beginning, nowMs);
  const all = membersAt(state, 'moving');
  // A member that begins again may overlap with a member in progress, and only one of the two holds
  // the group's lock.
  const isContested = all.some(({ record }) => record.wasReverted);
  const moving =
    all.find(({ report }) => isContested && report?.waiting?.kind !== 'lease') ?? all[0];
  if (moving !== undefined) return toCutOver(state, moving, nowMs);
  if (membersAt(state, 'pending').length === 0) return whilePaused(state, 'auto-finalize');
  if (isPausedFor(state, 'begin')) return paused;
  if (nowMs >= deadlineMsOf(state)) return { do: 'leave-out', reason: 'its deadline has passed' };
  const held = whileLeaderIsDue(state);
  if (held !== null) return held;
  if (lacksSlot(state, nowMs)) return withoutSlot;
  if (lacksMembership(state)) {
    const reason = 'it reads its part of the fleet’s signed order';
    return waitFor({ kind: 'member', reason, remedy: 'wait' });
  }
  const closed =
    whileFrozen(state, 'begin', nowMs) ?? untilRoom(state) ?? whileClosed(state, 'begin', nowMs);
  if (closed !== null) return closed;
  const checked = freshCheck(state, nowMs);
  const next = memberNamed(state, state.checks.order[0] ?? '');
  if (checked === null || next?.stage !== 'pending') return { do: 'check-group' };
  if (isApprovedAtStop(state, next) && state.controls.approvedBy === null)
    return untilApproved(state);
  const risk = atRisk(state, next, { nowMs }) ?? { do: 'begin', member: next.spec.member };
  return behindGates(state, next, risk, nowMs);
}

/**
 * Whether the member needs its approval before the stop instead of before the cutover. That applies
 * to a program upgrade, which has no cutover, and to a stopped migration, because no node may stay
 * down to wait for a person (AVAIL-5).
 */
function isApprovedAtStop(state: ClusterState, member: Member): boolean {
  return member.step === 'binary' || !candidateOf(member).staysUp;
}

/**
 * Whether the end of a window rolls the member in progress back, to begin again in the next window.
 * `restart` does that to a stopped member that has not been cut over, so that it serves on its
 * source meanwhile, and `detach` also to a live member. With `hold`, a stopped member stays down.
 */
function endsWithWindow({ atWindowEnd, windows }: RolloutPolicy, member: Member): boolean {
  if (windows.length === 0 || atWindowEnd === 'hold') return false;
  if (atWindowEnd === 'detach' || awaitsCutoverDown(member)) return true;
  const { step, report } = member;
  const isCopying = step === 'storage' && report?.phase != null && report.proof === null;
  return isCopying && !candidateOf(member).staysUp;
}

function untilBegun(state: ClusterState, member: Member, nowMs: number): ClusterAction {
  const { foreign, spec, contact } = member;
  if (foreign === null) return memberWait(member, 'has been requested');
  const is = foreign.phase === null ? 'has not started' : `is in phase ${foreign.phase}`;
  const reason = `migration ${foreign.migrationId} of ${spec.member} is already running, and ${is}`;
  const { cluster } = rolloutOf(state);
  const remedy = `finalize it, or roll it back: quorumshift status ${cluster}/${spec.member}`;
  const waiting = { kind: 'member', reason, remedy } as const;
  const untilMs = contact.sinceMs + Math.min(longestAskMs, firstAskMs * 2 ** contact.tries);
  return nowMs >= untilMs ? { do: 'attach', member: spec.member } : waitFor(waiting, untilMs);
}

/** Permits the member in progress to be stopped or cut over, once that is safe. */
function toCutOver(state: ClusterState, member: Member, nowMs: number): ClusterAction {
  const { policy } = rolloutOf(state);
  if (member.back !== null) return goBack(member, member.back, nowMs);
  if (nowMs >= deadlineMsOf(state)) {
    return goBack(member, { next: 'skip', reason: 'the rollout’s deadline has passed' }, nowMs);
  }
  if (endsWithWindow(policy, member)) {
    const { window } = state;
    if (window === null || nowMs >= window.untilMs) return { do: 'read-window' };
    const reason = 'its maintenance window has ended';
    if (!window.isOpen) return goBack(member, { next: 'again', reason }, nowMs);
  }
  const { report } = member;
  const { granted } = member.ordered;
  if (report?.waiting?.kind !== 'approval') {
    const { waiting = null } = report ?? {};
    const says = waiting ? `waits (${waiting.kind}): ${waiting.reason}` : 'is being migrated';
    return memberWait(member, says);
  }
  const { proof } = report;
  const isGranted = granted !== null && granted.digest === (proof?.digest ?? '');
  if (isGranted && nowMs < granted.atMs + sendAgainMs) {
    return memberWait(member, 'has been approved', granted.atMs + sendAgainMs);
  }
  const permission = permissionOf(member);
  if (isPausedFor(state, permission)) return paused;
  const needsSlot = lacksSlot(state, nowMs) && !awaitsCutoverDown(member);
  const held =
    (needsSlot ? whileUp(state, member, withoutSlot, nowMs) : null) ??
    whileFrozenAndUp(state, member, nowMs);
  if (held !== null) return held;
  const needsApproval = proof !== null || isApprovedAtStop(state, member);
  if (needsApproval && state.controls.approvedBy === null)
    return toRestartUnapproved(state, member, nowMs) ?? untilApproved(state);
  const permit = { do: 'permit', member: member.spec.member, proof } as const;
  // A stopped member needs no check of the group, because the cutover brings the member back, and
  // the group may need it (AVAIL-2).
  const isWayBack = awaitsCutoverDown(member);
  return (
    whileClosed(state, permission, nowMs) ??
    (isWayBack
      ? permit
      : behindGates(state, member, atRisk(state, member, { nowMs }) ?? permit, nowMs))
  );
}

/**
 * Returns `wait`, which is for a slot or a person, only while the member's node is up. Returns null
 * if the node is down (AVAIL-5).
 */
function whileUp(
  state: ClusterState,
  member: Member,
  wait: ClusterAction,
  nowMs: number,
): ClusterAction | null {
  const isStopping = member.report?.phase === 'stop' && !candidateOf(member).staysUp;
  if (!isStopping || wait.do !== 'wait') return wait;
  const untilMs = checkAgainMs(state, wait.waiting, nowMs);
  return unlessFoundDown(state, member, { ...wait, untilMs }, nowMs);
}

/**
 * Rolls back a member that is stopped without an approval. A stopped node must not wait for a
 * person, and finding the node stopped does not prove that somebody approved.
 */
function toRestartUnapproved(
  state: ClusterState,
  member: Member,
  nowMs: number,
): ClusterAction | null {
  const isFound = awaitsCutoverDown(member) && member.ordered.granted === null;
  // An approval counts only once its audit line is stored.
  const isOnItsWay =
    state.log.problem === null &&
    state.log.lines.some(({ request }) => request?.name === 'approve');
  if (isOnItsWay) return null;
  const back = { next: 'again', reason: 'no approval of its cutover is known' } as const;
  if (isFound) return goBack(member, back, nowMs);
  return whileUp(state, member, untilApproved(state), nowMs) ?? goBack(member, back, nowMs);
}

function toSoak(state: ClusterState, nowMs: number): ClusterAction {
  const { finalize } = rolloutOf(state).policy;
  const soaking = membersAt(state, 'soaking');
  const standing = untilResumed(state, soaking);
  if (standing !== null) return standing;
  const left = soaking.filter(({ report }) => report?.waiting?.kind !== 'finalize');
  const endsMs = gatesEndMs(state, nowMs);
  if (left.length > 0 || endsMs !== null) {
    const names = (left.length > 0 ? left : soaking).map(({ spec }) => spec.member).join(', ');
    const reason = `${names} soak${lowSpaceText(state)}`;
    const remedy = 'wait, finalize or roll back';
    const end = lastEnd([...left.map(({ report }) => report?.waiting), { endsMs: endsMs ?? 0 }]);
    return waitFor({ kind: 'soak', reason, remedy, ...end });
  }
  const unwell = soaking.filter(({ report }) => report?.soakProblem != null);
  const byFleet = finalize === 'per-wave' && state.fleet.coordinator !== null;
  const isDue = finalize !== 'manual' && !byFleet && !state.decisions.some(isFleetRollback);
  if (isDue && unwell.length === 0)
    return whileFrozen(state, 'auto-finalize', nowMs) ?? { do: 'end-soak' };
  const reason = `all members have soaked; the sources are kept until finalize${soakProblemsText(unwell)}${lowSpaceText(state)}`;
  return waitFor({ kind: 'finalize', reason, remedy: 'finalize or roll back' });
}

function soakProblemsText(members: readonly Member[]): string {
  return members
    .map(({ spec, report }) =>
      report?.soakProblem ? `; but ${spec.member}: ${report.soakProblem}` : '',
    )
    .join('');
}

/** Waits for paused members. A paused migration neither ends its soak nor is finalized. */
function untilResumed(state: ClusterState, members: readonly Member[]): ClusterAction | null {
  const names = members.filter(isWaitingPaused).map(({ spec }) => spec.member);
  if (names.length === 0) return null;
  const reason = `an operator paused the migration of ${names.join(', ')}`;
  return waitFor({ kind: 'paused', reason, remedy: 'resume' });
}

function untilApproved({ rollout, fleet }: ClusterState): ClusterAction {
  const byWave = rollout?.policy.approval === 'per-wave' && fleet.coordinator !== null;
  const reason = 'the first cutover waits for approval';
  return byWave && !fleet.isAmended
    ? waitFor({ kind: 'wave-approval', reason, remedy: 'approve the wave, or this cluster' })
    : waitFor({ kind: 'approval', reason, remedy: 'approve' });
}
