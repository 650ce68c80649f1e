/**
 * The behaviour that a fleet rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

/**
 * Each field is true while a history from before its rules is replayed. A numbered field names the
 * newest set that such a history can have, so `hasSecondRules` means that the third set is off.
 * The fields are stored with the state, and cannot be renamed.
 */
export class ReplayedRules {
  /** The second set, of 0.3.0, is off. */
  hasOldRules = false;
  /** The third set, of 0.4.0, is off. */
  hasSecondRules = false;
  overlooksLostClusters = false;
  finalizesOverBudget = false;
  countsLaterSkips = false;
  hidesWaits = false;
  failsLostRollback = false;
  /** The rules of 0.12.0 for a fleet that nobody watches are on. Absent in earlier state. */
  isUnattended = false;
}

const second = (state: ReplayedRules): boolean => !state.hasOldRules;
const third = (state: ReplayedRules): boolean => !state.hasSecondRules;

export const rules = {
  /** Before 0.3.0, a retried cluster did not get the rollback order again. */
  repeatsRollback: second,
  /** Before 0.3.0, no failed cluster was retried after the deadline. */
  retriesAfterDeadline: second,
  /** Before 0.3.0, a wave that the deadline had cut short was not finalized. */
  endsWaveAtDeadline: second,
  /** Before 0.3.0, a recovered cluster between its steps counted against the budget. */
  forgivesRecovered: second,

  /** Before 0.4.0, a cluster whose workflow was lost had no precedence for slots. */
  retriesLostFirst: third,
  /** Before 0.4.0, a cluster that was packed without its machines fitted any slot. */
  readsMachinesWhenChosen: third,
  /** Before 0.4.0, the status did not name clusters that failed to roll back. */
  reportsStuckRollback: third,
  /** Before 0.4.0, a cluster that was abandoned in its rollback counted as done. */
  failsAbandonedRollback: third,

  /** Before 0.6.0 (0764423), a rollback or deadline missed clusters without workflows. */
  adoptsLostClusters: (state: ReplayedRules): boolean => !state.overlooksLostClusters,
  /** Before 0.8.0, a wave was finalized although the failure budget was spent. */
  holdsWaveOverBudget: (state: ReplayedRules): boolean => !state.finalizesOverBudget,
  /** Before 0.9.0, skipped clusters of later waves counted as begun in this one. */
  ignoresLaterSkips: (state: ReplayedRules): boolean => !state.countsLaterSkips,
  /** Before 0.10.0, pauses, other rollouts and a full soak kept a fleet waiting in silence. */
  showsWaits: (state: ReplayedRules): boolean => !state.hidesWaits,
  /** Before 0.10.0, a cluster whose workflow was lost in a rollback gave up its slots. */
  continuesLostRollback: (state: ReplayedRules): boolean => !state.failsLostRollback,
  /** Before 0.12.0, a cluster's failure was notified again with each wait that it caused. */
  notifiesOnce: (state: ReplayedRules): boolean => state.isUnattended,

  /** Before 0.2.0, a run that continued as new asked for all reports again. */
  handsReportsOver: (): boolean => patched('reports-handed-over'),
  /** Before 0.5.0, the listed wave went back while earlier clusters were retried. */
  keepsShownWave: (): boolean => patched('wave-is-kept'),
  /** Before 0.2.0, orders named no slot, so an older report could take it away. */
  namesSlot: (): boolean => patched('slot-is-named'),
  /** Before 0.2.0, each order was a signal command of its own. */
  batchesSignals: (): boolean => patched('signals-in-batches'),
  /** Before 0.5.0, a skipped cluster was not told to notify by itself. */
  answersUnfollowed: (): boolean => patched('unfollowed-clusters'),
  /** Before 0.2.0, a resume missed clusters in which only a member was paused. */
  resumesPausedMembers: (): boolean => patched('resume-paused-members'),
  /** Before 0.2.0, each undelivered signal counted as another lost workflow. */
  countsLossOnce: (): boolean => patched('loss-counts-once'),
  /** Before 0.6.0 (0764423), a look-up could overwrite a cluster's last report. */
  keepsEndWhileFinding: (): boolean => patched('ends-while-found'),
  /** Before 0.6.0, an interrupted wait for approval was notified again. */
  asksOncePerWave: (): boolean => patched('wave-asks-once'),
  /** Before 0.8.0, an interrupted wait for finalize was notified again. */
  asksOnceToFinalize: (): boolean => patched('finalize-asks-once'),
  /** Before 0.10.0, nobody was asked to finalize again after a skip had ended a refusal. */
  asksAgainAfterRefusal: (): boolean => patched('finalize-asks-after-refusal'),
  /** Before 0.8.0, the rollout of a skipped cluster kept waiting. */
  endsSkippedCluster: (): boolean => patched('skipped-cluster-ends'),
  /** Before 0.8.0, `skip` accepted an unknown name. */
  verifiesSkippedName: (): boolean => patched('skipped-name-is-verified'),
  /** Before 0.5.0, later clusters got the policy's limit after it was removed. */
  removesThrottle: (): boolean => patched('limit-is-removed'),
  /** Before 0.9.0, an approval was refused or lost while an earlier wave counted as open again. */
  approvesAskedWave: (): boolean => patched('asked-wave-is-approved'),
};

/** Sets the stored fields. Call it before each decision, because a replay may have ended. */
export function chooseRules(state: ReplayedRules): void {
  state.hasOldRules = !patched('fleet-rules-2');
  chooseReportRules(state);
  state.overlooksLostClusters = !patched('lost-clusters-are-adopted');
  state.finalizesOverBudget = !patched('spent-budget-holds-wave');
  state.countsLaterSkips = !patched('later-skips-are-ignored');
  state.hidesWaits = !patched('visible-waits');
  state.failsLostRollback = !patched('lost-rollback-continues');
  state.isUnattended = patched('unattended');
}

/**
 * Sets the stored field of the rules that apply to a cluster's report, as {@link chooseRules} does
 * before a decision.
 */
export function chooseReportRules(state: ReplayedRules): void {
  state.hasSecondRules = !patched('fleet-rules-3');
}
