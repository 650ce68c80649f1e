/**
 * The behaviour that a cluster rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';

/**
 * Each field is true while a history from before its rules is replayed. A numbered field names the
 * newest set that such a history can have, so `hasFourthRules` means that the fifth set is off.
 * The fields are stored with the state, and cannot be renamed.
 */
export class ReplayedRules {
  /** The second set, of 0.2.0, is off. */
  hasOldRules = false;
  /** The third set, of 0.3.0, is off. */
  hasSecondRules = false;
  /** The fourth set, of 0.4.0, is off. */
  hasThirdRules = false;
  /** The fifth set, of 0.6.0, is off. */
  hasFourthRules = false;
  restartsFailedMember = false;
  awaitsFailedMember = false;
  staysBlocked = false;
  soaksAfterLastMember = false;
  hidesWaits = false;
  /** The rules of 0.12.0 for a fleet that nobody watches are on. Absent in earlier state. */
  isUnattended = false;
}

const second = (state: ReplayedRules): boolean => !state.hasOldRules;
const third = (state: ReplayedRules): boolean => !state.hasSecondRules;
const fourth = (state: ReplayedRules): boolean => !state.hasThirdRules;
const fifth = (state: ReplayedRules): boolean => !state.hasFourthRules;

export const rules = {
  /** Before 0.2.0, a member was resumed first, and could take another step forward. */
  resumesAfterRollbackOrder: second,
  /** Before 0.2.0, a new leader waited as if it had been asked to transfer already. */
  tracksWhoTransfers: second,
  /** Before 0.2.0, a check of the group stayed valid after a member had reported. */
  expiresCheckOnReport: second,
  /** Before 0.2.0, a restarted soaking member got its rollback order at once. */
  rollsBackInTurn: second,
  /** Before 0.2.0, a member whose last report came early was still awaited. */
  acceptsEarlyLastReport: second,
  /** Before 0.2.0, a permission that a restarted member had lost still counted. */
  permitsRestartedMemberAgain: second,
  /** Before 0.2.0, a failure from before a rollback counted as that rollback's. */
  ignoresEarlierFailure: second,
  /** Before 0.2.0, a rollout showed another stage just before it ended rolled back. */
  endsAsRollingBack: second,
  /** Before 0.2.0, a resumed rollout still reported its failure. */
  movesWhileRetrying: second,

  /** Before 0.3.0, a rollout did not note whose records name its migrations. */
  tracksRecords: third,
  /** Before 0.3.0, a paused member appeared to soak or finalize. */
  reportsPausedMembers: third,
  /** Before 0.3.0, a pause did not delay a rollback. */
  pausesRollback: third,
  /** Before 0.3.0, a rollback did not name the failed member that it waited for. */
  namesFailedObstacle: third,
  /** Before 0.3.0, the stage was `finalizing` as soon as one member was. */
  keepsSlotWhileMoving: third,
  /** Before 0.3.0, a restarted rollout counted as failed while it found its members. */
  movesWhileFinding: third,
  /** Before 0.3.0, a late report of a resumed failure counted as a new failure. */
  ignoresResumedFailure: third,

  /** Before 0.4.0, the second step began despite a rollback of all members. */
  rollsBackSecondStep: fourth,
  /** Before 0.4.0, an earlier resume restarted a member after its rollback. */
  dropsRetryAtRollback: fourth,
  /** Before 0.4.0, a member's report of a cancelled rollback was ignored. */
  receivesCancel: fourth,

  /** Before 0.6.0, a stopped member stayed down until its cutover was approved. */
  approvesBeforeStop: fifth,
  /** Before 0.6.0, a stopped member's cutover waited for the rest of the group. */
  bringsStoppedMemberBack: fifth,
  /** Before 0.6.0, a rollback had the health rules of a migration, and a fixed order. */
  rollsBackUnhealthyGroup: fifth,
  /** Before 0.6.0, a member's own rollback was attributed to a later requester. */
  keepsOwnRollback: fifth,

  /** Before 0.6.0 (0764423), a failed member was started again without a slot. */
  leavesFailedMember: (state: ReplayedRules): boolean => !state.restartsFailedMember,
  /** Before 0.6.0 (0764423), a restarted rollout kept waiting for a failed member. */
  takesFailureAsFound: (state: ReplayedRules): boolean => !state.awaitsFailedMember,
  /** Before 0.8.0, a rollout that could not begin waited for ever. */
  endsIfBlocked: (state: ReplayedRules): boolean => !state.staysBlocked,
  /** Before 0.8.0, a finalize could run while another member was down. */
  finalizesAfterCutover: (state: ReplayedRules): boolean => !state.staysBlocked,
  /** Before 0.9.0, a rollout briefly reported a soak after its last member was finalized. */
  endsAsFinalizing: (state: ReplayedRules): boolean => !state.soaksAfterLastMember,
  /** Before 0.10.0, a pause and a member's trouble were neither notified nor sent to the fleet. */
  showsWaits: (state: ReplayedRules): boolean => !state.hidesWaits,
  /** Before 0.10.0, another migration's open record kept a rollout waiting past its deadline. */
  isBlockedByOthers: (state: ReplayedRules): boolean => !state.hidesWaits,
  /** Before 0.10.0, a finalize overlooked a stop that its member had not reported yet. */
  expectsStop: (state: ReplayedRules): boolean => !state.hidesWaits,
  /** Before 0.10.0, a refused finalize was still shown after its member was skipped. */
  forgetsRefusalAtSkip: (state: ReplayedRules): boolean => !state.hidesWaits,
  /** Before 0.12.0, a cluster, its members and its fleet each notified of the same problem. */
  notifiesOnce: (state: ReplayedRules): boolean => state.isUnattended,
  /** Before 0.12.0, no member repeated a failed start. */
  knowsRepeatedStarts: (state: ReplayedRules): boolean => state.isUnattended,
  /** Before 0.12.0, only an operator gave up a member that was replaced. */
  givesUpReplaced: (state: ReplayedRules): boolean => state.isUnattended,

  /** Before 0.12.0, a silent machine's member was not named as a voter that Vault keeps. */
  namesDeadVoter: (): boolean => patched('unattended'),
  /** Before 0.5.0, a fleet's approval and machines also applied to amended members. */
  marksAmendmentInFleet: (): boolean => patched('amended-in-fleet'),
  /** Before 0.2.0, a found member whose report came early was asked only later. */
  asksFoundMember: (): boolean => patched('found-member-is-asked'),
  /** Before 0.5.0, a transfer that the adapter cannot make counted as any failed one. */
  notesImpossibleTransfer: (): boolean => patched('impossible-transfer'),
  /** Before 0.8.0, the next member began although a soaking member's disk was low. */
  waitsForRoom: (): boolean => patched('low-space-holds'),
  /** Before 0.6.0 (0764423), a leader was asked to step down without limit. */
  countsStepDowns: (): boolean => patched('counted-step-downs'),
  /** Before 0.8.0, the wait after a refused preflight had no code. */
  namesRefusedPreflight: (): boolean => patched('refused-preflight-is-named'),
  /** Before 0.2.0, a member that was already at its target failed the preflight. */
  skipsMigratedMember: (): boolean => patched('moved-already'),
  /** Before 0.2.0, a member whose record had ended was treated as continuing. */
  awaitsRecalledMember: (): boolean => patched('recalled-member-ends'),
  /** Before 0.6.0 (0764423), a retry began an ended migration anew. */
  recallsAgain: (): boolean => patched('recall-is-retried'),
  /** Before 0.5.0, `abandon` waited for the pinned configuration. */
  abandonsUnread: (): boolean => patched('abandon-unread'),
  /** Before 0.5.0, a cluster did not notice that its fleet had ended or skipped it. */
  notesUnfollowed: (): boolean => patched('unfollowed-clusters'),
  /** Before 0.5.0, a cluster sent no notifications. */
  notifies: (): boolean => patched('cluster-notices'),
  /** Before 0.5.0, a cluster in a fleet did not notify of its own waits. */
  notifiesInFleet: (): boolean => patched('waits-in-fleets'),
  /** Before 0.11.0, the return of a troubled member's agent was noticed up to an hour later. */
  noticesReturn: (): boolean => patched('returned-agent'),
  /** Before 0.6.0, a plan did not verify the machines' signatures. */
  verifiesKeysInPlan: (): boolean => patched('signed-plan'),
  /** Before 0.6.0 (0764423), a pause did not delay a restarted rollout's rollback. */
  pausesEarlyRollback: (): boolean => patched('early-rollback-is-paused'),
  /** Before 0.5.0, the search attribute did not show a pause during a step. */
  listsPause: (): boolean => patched('pause-is-listed'),
  /** Before 0.6.0 (0764423), a failure was still shown after a rollback request. */
  endsFailureAtRollback: (): boolean => patched('rollback-ends-failure'),
  /** Before 0.6.0 (0764423), a late resume retried a cluster that had lost its slot. */
  retriesOnlyInSlot: (): boolean => patched('retry-needs-slot'),
  /** Before 0.6.0 (0764423), a pause or a closed window hid a held leader. */
  keepsShowingHold: (): boolean => patched('hold-stays-shown'),
  /** Before 0.8.0, members were finalized without a check of all of them. */
  checksBeforeFinalize: (): boolean => patched('finalize-checks-all'),
  /** Before 0.6.0 (0764423), a pause or a throttle repeated a failed preflight. */
  keepsFailedPreflight: (): boolean => patched('failed-preflight-is-kept'),
  /** Before 0.8.0, a member without probes never learned that it was adopted. */
  tellsSupersededMember: (): boolean => patched('superseded-member-is-told'),
  /** Before 0.9.0, a refusal did not name the servers that the inventory lacks. */
  namesUndeclared: (): boolean => patched('undeclared-are-named'),
  /** Before 0.9.0, departed and deleted members were neither found nor given up. */
  knowsDepartures: (): boolean => patched('departed-members'),
  /** Before 0.10.0, a rebuilt member was neither found nor given up. */
  knowsRebuilt: (): boolean => patched('visible-waits'),
};

/** Sets the stored fields. Call it before each decision, because a replay may have ended. */
export function chooseRules(state: ReplayedRules): void {
  state.hasOldRules = !patched('cluster-rules-2');
  chooseReportRules(state);
  state.hasFourthRules = !patched('cluster-rules-5');
  state.restartsFailedMember = !patched('failed-member-waits');
  state.awaitsFailedMember = !patched('failed-member-is-found');
  state.staysBlocked = !patched('blocked-rollout-ends');
  state.soaksAfterLastMember = !patched('ends-as-finalizing');
  state.hidesWaits = !patched('visible-waits');
  state.isUnattended = patched('unattended');
}

/**
 * Sets the stored fields of the rules that apply to a member's report, as {@link chooseRules} does
 * before a decision.
 */
export function chooseReportRules(state: ReplayedRules): void {
  state.hasSecondRules = !patched('cluster-rules-3');
  state.hasThirdRules = !patched('cluster-rules-4');
}

/** The name in earlier releases. @public */
export const chooseThirdRules: typeof chooseReportRules = (state) => chooseReportRules(state);

/**
 * Marks a check of the group that an earlier release has decided on, while its history is replayed.
 */
export function withRules<Check extends GroupHealth>(check: Check): Check {
  const marked = {
    ...check,
    // Before 0.3.0, ids were compared as text, and witnesses were unknown.
    isLiteral: !patched('witnesses'),
    // Before 0.6.0 (0764423), a member in progress counted as stopped even if it led.
    assumesStop: !patched('unstopped-leader'),
  };
  const hasProgram = check.members.some(({ raft }) => raft?.program !== undefined);
  // Before 0.5.0, a program's own view of its servers' health was ignored.
  if (!hasProgram || patched('program-rules')) return marked;
  return { ...marked, members: check.members.map(withoutProgram) };
}

/**
 * Returns the member without the fields that an upgraded agent sent to a workflow that ignored
 * them.
 */
function withoutProgram(seen: SeenMember): SeenMember {
  if (seen.raft === null) return seen;
  const { program: _program, members, ...raft } = seen.raft;
  return {
    ...seen,
    raft: { ...raft, members: members.map(({ healthy: _healthy, ...peer }) => peer) },
  };
}
