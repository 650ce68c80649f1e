/**
 * The behaviour that a cluster rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

import type { GroupHealth, SeenMember } from '../../core/raft/quorum.ts';

const releases = [
  '0.2.0',
  '0.3.0',
  '0.4.0',
  '0.6.0',
  '0.6.0 b',
  '0.6.0 c',
  '0.8.0',
  '0.9.0',
  '0.10.0',
  '0.12.0',
  '0.13.0',
  '0.14.0',
  '0.15.0',
] as const;

/** Whether the rules of each release hold. */
export type RuleSets = Readonly<Partial<Record<(typeof releases)[number], boolean>>>;

const allRuleSets: RuleSets = Object.fromEntries(releases.map((name) => [name, true]));

/** The part of the state that this file changes. */
export class ReplayedRules {
  readonly ruleSets: RuleSets = allRuleSets;
}

type Whole = { ruleSets: RuleSets };

function since(release: keyof RuleSets): (state: Whole) => boolean {
  return ({ ruleSets }) => ruleSets[release] === true;
}

export const rules = {
  /** Before 0.2.0, a member was resumed first, and could take another step forward. */
  resumesAfterRollbackOrder: since('0.2.0'),
  /** Before 0.2.0, a new leader waited as if it had been asked to transfer already. */
  tracksWhoTransfers: since('0.2.0'),
  /** Before 0.2.0, a check of the group stayed valid after a member had reported. */
  expiresCheckOnReport: since('0.2.0'),
  /** Before 0.2.0, a restarted soaking member got its rollback order at once. */
  rollsBackInTurn: since('0.2.0'),
  /** Before 0.2.0, a member whose last report came early was still awaited. */
  acceptsEarlyLastReport: since('0.2.0'),
  /** Before 0.2.0, a permission that a restarted member had lost still counted. */
  permitsRestartedMemberAgain: since('0.2.0'),
  /** Before 0.2.0, a failure from before a rollback counted as that rollback's. */
  ignoresEarlierFailure: since('0.2.0'),
  /** Before 0.2.0, a rollout showed another stage just before it ended rolled back. */
  endsAsRollingBack: since('0.2.0'),
  /** Before 0.2.0, a resumed rollout still reported its failure. */
  movesWhileRetrying: since('0.2.0'),

  /** Before 0.3.0, a rollout did not track which members' records name its migrations. */
  tracksRecords: since('0.3.0'),
  /** Before 0.3.0, a paused member appeared to soak or finalize. */
  reportsPausedMembers: since('0.3.0'),
  /** Before 0.3.0, a pause did not delay a rollback. */
  pausesRollback: since('0.3.0'),
  /** Before 0.3.0, a rollback did not name the failed member that it waited for. */
  namesFailedObstacle: since('0.3.0'),
  /** Before 0.3.0, the stage was `finalizing` as soon as one member was finalizing. */
  keepsSlotWhileMoving: since('0.3.0'),
  /** Before 0.3.0, a restarted rollout counted as failed while it found its members. */
  movesWhileFinding: since('0.3.0'),
  /** Before 0.3.0, a late report of a resumed failure counted as a new failure. */
  ignoresResumedFailure: since('0.3.0'),

  /** Before 0.4.0, the second step began despite a rollback of all members. */
  rollsBackSecondStep: since('0.4.0'),
  /** Before 0.4.0, an earlier resume restarted a member after its rollback. */
  dropsRetryAtRollback: since('0.4.0'),
  /** Before 0.4.0, a member's report of a cancelled rollback was ignored. */
  receivesCancel: since('0.4.0'),

  /** Before 0.6.0, a stopped member stayed down until its cutover was approved. */
  approvesBeforeStop: since('0.6.0'),
  /** Before 0.6.0, a stopped member's cutover waited for the rest of the group. */
  bringsStoppedMemberBack: since('0.6.0'),
  /** Before 0.6.0, a rollback had the health rules of a migration, and a fixed order. */
  rollsBackUnhealthyGroup: since('0.6.0'),
  /** Before 0.6.0, a member's own rollback was attributed to a later requester. */
  keepsOwnRollback: since('0.6.0'),

  /** Before 0.6.0 (0764423), a failed member was started again without a slot. */
  leavesFailedMember: since('0.6.0 b'),
  /** Before 0.6.0 (0764423), a restarted rollout kept waiting for a failed member. */
  takesFailureAsFound: since('0.6.0 c'),
  /** Before 0.8.0, a rollout that could not begin waited for ever. */
  endsIfBlocked: since('0.8.0'),
  /** Before 0.8.0, a finalize could run while another member was down. */
  finalizesAfterCutover: since('0.8.0'),
  /** Before 0.9.0, a rollout briefly reported a soak after its last member was finalized. */
  endsAsFinalizing: since('0.9.0'),
  /** Before 0.10.0, a pause and a member's trouble were neither notified nor sent to the fleet. */
  showsWaits: since('0.10.0'),
  /** Before 0.10.0, another migration's open record kept a rollout waiting past its deadline. */
  isBlockedByOthers: since('0.10.0'),
  /** Before 0.10.0, a finalize overlooked a stop that its member had not reported yet. */
  expectsStop: since('0.10.0'),
  /** Before 0.10.0, a refused finalize was still shown after its member was skipped. */
  forgetsRefusalAtSkip: since('0.10.0'),
  /** Before 0.12.0, a cluster, its members and its fleet each notified of the same problem. */
  notifiesOnce: since('0.12.0'),
  /** Before 0.12.0, no member repeated a failed start. */
  knowsRepeatedStarts: since('0.12.0'),
  /** Before 0.12.0, only an operator gave up a member that was replaced. */
  givesUpReplaced: since('0.12.0'),
  /**
   * Before 0.13.0, a rollout reported no `Account` (who paused it, which nodes are down), so the
   * advice was a plain resume.
   */
  reportsSituation: since('0.13.0'),
  /** Before 0.13.0, the advice for a replaced server was to start it, and to enroll again. */
  advisesOnSuccessor: since('0.13.0'),
  /** Before 0.13.0, only a second step waited for a slot. */
  runsWithoutSlot: since('0.13.0'),
  /** Before 0.13.0, a member that was found stopped stayed down until an approval. */
  restartsUnapproved: since('0.13.0'),
  /** Before 0.13.0, the record of a member that had reported early was overlooked. */
  notesEveryRecord: since('0.13.0'),
  /** Before 0.13.0, only `rescueAfterSeconds` led to a rescue, and only its end was reported. */
  rescuesByDefault: since('0.13.0'),
  /** Before 0.13.0, a rollback was notified twice if its migration was started again at its end. */
  notifiesRollbackOnce: since('0.13.0'),
  /**
   * Before 0.14.0, a failure was notified twice if its migration was restarted before the report
   * arrived.
   */
  notifiesFailureOnce: since('0.14.0'),
  /** Before 0.14.0, a resume between the last rollback and the end migrated the members again. */
  keepsRolledBack: since('0.14.0'),
  /** Before 0.14.0, ended migrations were asked for their outcomes with an unverified input. */
  verifiesBeforeOutcomes: since('0.14.0'),
  /** Before 0.14.0, a member that soaked after a cancelled rollback did not count as cut over. */
  countsCancelledAsMoved: since('0.14.0'),
  /** Before 0.14.0, a resumed rollout did not say that a member with a silent agent may be down. */
  namesUnfoundMembers: since('0.14.0'),
  /** Before 0.15.0, there were no freezes. */
  obeysFreezes: since('0.15.0'),
  /** Before 0.15.0, a pause that an interrupted workflow had not delivered was not sent again. */
  repeatsStoredPause: since('0.15.0'),
  /** Before 0.15.0, a fleet's resume lifted a pause that had overtaken its order. */
  keepsLaterPause: since('0.15.0'),
  /** Before 0.15.0, a failure that crossed the order to roll back counted as the rollback's. */
  awaitsCrossedRollback: since('0.15.0'),
  /** Before 0.15.0, `continuePart` ignored a member that was terminated after its failure. */
  continuesLostMember: since('0.15.0'),
  /** Before 0.15.0, another member could begin while the rollout held for its leader. */
  holdsAllMembers: since('0.15.0'),

  /** Before 0.15.0, a paused member that did not know whether its node serves was not reported. */
  reportsNodeInDoubt: (): boolean => patched('node-in-doubt'),
  /** Before 0.15.0, a rollback was notified again if its restarted migration failed again. */
  keepsFailedRollback: (): boolean => patched('failed-rollback-lasts'),
  /** Before 0.15.0, a failure counted as resumed even if a pause had overtaken that resume. */
  showsHeldFailure: (): boolean => patched('held-failure-stands'),
  /** Before 0.15.0, a member stayed paused if its workflow was lost before the resume arrived. */
  repeatsLostResume: (): boolean => patched('lost-resume-is-repeated'),
  /** Before 0.15.0, a migration that ended while it was being asked for a report began again. */
  endsNeedlessRun: (): boolean => patched('needless-run-ends'),
  /** Before 0.15.0, a node that an interrupted `stop` step had ended waited like any other. */
  looksAtInterruptedStop: (): boolean => patched('interrupted-stop'),
  /** Before 0.14.1, a stopped node was reported only once its own migration was paused. */
  reportsHeldNode: (): boolean => patched('held-node-is-reported'),
  /** Before 0.14.1, a pause was notified once more when it was lifted. */
  notifiesNoLiftedPause: (): boolean => patched('lifted-pause-settles'),
  /** Before 0.14.1, a rollback lifted an operator's pause of the member. */
  keepsPauseAtRollback: (): boolean => patched('rollback-keeps-pause'),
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
  awaitsEndedMember: (): boolean => patched('recalled-member-ends'),
  /** Before 0.6.0 (0764423), a retry began an ended migration anew. */
  rereadsOutcome: (): boolean => patched('recall-is-retried'),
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
  /**
   * Before 0.6.0 (0764423), a pause or a closed window hid the failure of a leader that is always
   * re-elected.
   */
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

/** Call it before each decision, because a replay may have ended. */
export function chooseRules(state: Whole): void {
  state.ruleSets = {
    '0.2.0': patched('cluster-rules-2'),
    '0.3.0': patched('cluster-rules-3'),
    '0.4.0': patched('cluster-rules-4'),
    '0.6.0': patched('cluster-rules-5'),
    '0.6.0 b': patched('failed-member-waits'),
    '0.6.0 c': patched('failed-member-is-found'),
    '0.8.0': patched('blocked-rollout-ends'),
    '0.9.0': patched('ends-as-finalizing'),
    '0.10.0': patched('visible-waits'),
    '0.12.0': patched('unattended'),
    '0.13.0': patched('nodes-come-back'),
    '0.14.0': patched('crossed-requests'),
    '0.15.0': patched('freezes'),
  };
}

/** As {@link chooseRules}, for the rules that apply when a member's report arrives. */
export function chooseReportRules(state: Whole): void {
  state.ruleSets = {
    ...state.ruleSets,
    '0.3.0': patched('cluster-rules-3'),
    '0.4.0': patched('cluster-rules-4'),
  };
}

/**
 * While an earlier release's history is replayed, adapts a check of the group so that it leads to
 * the same decisions as in that release.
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
