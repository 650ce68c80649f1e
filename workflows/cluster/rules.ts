/**
 * The behaviour that a cluster rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';

/** Part of the stored state. Each is true in a history from before the next set of rules. */
export class ReplayedRules {
  hasOldRules = false;
  hasSecondRules = false;
  hasThirdRules = false;
  hasFourthRules = false;
  restartsFailedMember = false;
  awaitsFailedMember = false;
  staysBlocked = false;
}

const second = (state: ReplayedRules): boolean => !state.hasOldRules;
const third = (state: ReplayedRules): boolean => !state.hasSecondRules;
const fourth = (state: ReplayedRules): boolean => !state.hasThirdRules;
const fifth = (state: ReplayedRules): boolean => !state.hasFourthRules;

export const rules = {
  resumesAfterRollbackOrder: second,
  tracksWhoTransfers: second,
  expiresCheckOnReport: second,
  rollsBackInTurn: second,
  acceptsEarlyLastReport: second,
  permitsRestartedMemberAgain: second,
  ignoresEarlierFailure: second,
  endsAsRollingBack: second,
  movesWhileRetrying: second,

  tracksRecords: third,
  reportsPausedMembers: third,
  pausesRollback: third,
  namesFailedObstacle: third,
  keepsSlotWhileMoving: third,
  movesWhileFinding: third,
  ignoresResumedFailure: third,

  rollsBackSecondStep: fourth,
  dropsRetryAtRollback: fourth,
  receivesCancel: fourth,

  approvesBeforeStop: fifth,
  bringsStoppedMemberBack: fifth,
  rollsBackUnhealthyGroup: fifth,
  keepsOwnRollback: fifth,

  leavesFailedMember: (state: ReplayedRules): boolean => !state.restartsFailedMember,
  takesFailureAsFound: (state: ReplayedRules): boolean => !state.awaitsFailedMember,
  endsIfBlocked: (state: ReplayedRules): boolean => !state.staysBlocked,
  finalizesAfterCutover: (state: ReplayedRules): boolean => !state.staysBlocked,

  marksAmendmentInFleet: (): boolean => patched('amended-in-fleet'),
  asksFoundMember: (): boolean => patched('found-member-is-asked'),
  notesImpossibleTransfer: (): boolean => patched('impossible-transfer'),
  waitsForRoom: (): boolean => patched('low-space-holds'),
  countsStepDowns: (): boolean => patched('counted-step-downs'),
  namesRefusedPreflight: (): boolean => patched('refused-preflight-is-named'),
  skipsMigratedMember: (): boolean => patched('moved-already'),
  awaitsRecalledMember: (): boolean => patched('recalled-member-ends'),
  recallsAgain: (): boolean => patched('recall-is-retried'),
  abandonsUnread: (): boolean => patched('abandon-unread'),
  notesUnfollowed: (): boolean => patched('unfollowed-clusters'),
  notifies: (): boolean => patched('cluster-notices'),
  notifiesInFleet: (): boolean => patched('waits-in-fleets'),
  verifiesKeysInPlan: (): boolean => patched('signed-plan'),
  pausesEarlyRollback: (): boolean => patched('early-rollback-is-paused'),
  listsPause: (): boolean => patched('pause-is-listed'),
  endsFailureAtRollback: (): boolean => patched('rollback-ends-failure'),
  retriesOnlyInSlot: (): boolean => patched('retry-needs-slot'),
  keepsShowingHold: (): boolean => patched('hold-stays-shown'),
  checksBeforeFinalize: (): boolean => patched('finalize-checks-all'),
  keepsFailedPreflight: (): boolean => patched('failed-preflight-is-kept'),
  tellsSupersededMember: (): boolean => patched('superseded-member-is-told'),
  namesUndeclared: (): boolean => patched('undeclared-are-named'),
  knowsDepartures: (): boolean => patched('departed-members'),
};

/** Call this before a decision, because a replay may have ended since the last one. */
export function chooseRules(state: ReplayedRules): void {
  state.hasOldRules = !patched('cluster-rules-2');
  chooseReportRules(state);
  state.hasFourthRules = !patched('cluster-rules-5');
  state.restartsFailedMember = !patched('failed-member-waits');
  state.awaitsFailedMember = !patched('failed-member-is-found');
  state.staysBlocked = !patched('blocked-rollout-ends');
}

/** The same for the rules that apply to a member's report. */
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
    isLiteral: !patched('witnesses'),
    assumesStop: !patched('unstopped-leader'),
  };
  const hasProgram = check.members.some(({ raft }) => raft?.program !== undefined);
  if (!hasProgram || patched('program-rules')) return marked;
  return { ...marked, members: check.members.map(withoutProgram) };
}

/** Without the fields that an upgraded agent sent to a workflow that ignored them. */
function withoutProgram(seen: SeenMember): SeenMember {
  if (seen.raft === null) return seen;
  const { program: _program, members, ...raft } = seen.raft;
  return {
    ...seen,
    raft: { ...raft, members: members.map(({ healthy: _healthy, ...peer }) => peer) },
  };
}
