/**
 * The behaviour that a fleet rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

/** Part of the stored state. Each is true in a history from before the next set of rules. */
export class ReplayedRules {
  hasOldRules = false;
  hasSecondRules = false;
  overlooksLostClusters = false;
  finalizesOverBudget = false;
  countsLaterSkips = false;
}

const second = (state: ReplayedRules): boolean => !state.hasOldRules;
const third = (state: ReplayedRules): boolean => !state.hasSecondRules;

export const rules = {
  repeatsRollback: second,
  retriesAfterDeadline: second,
  endsWaveAtDeadline: second,
  forgivesRecovered: second,

  retriesLostFirst: third,
  readsMachinesWhenChosen: third,
  reportsStuckRollback: third,
  failsAbandonedRollback: third,

  adoptsLostClusters: (state: ReplayedRules): boolean => !state.overlooksLostClusters,
  holdsWaveOverBudget: (state: ReplayedRules): boolean => !state.finalizesOverBudget,
  ignoresLaterSkips: (state: ReplayedRules): boolean => !state.countsLaterSkips,

  handsReportsOver: (): boolean => patched('reports-handed-over'),
  keepsShownWave: (): boolean => patched('wave-is-kept'),
  namesSlot: (): boolean => patched('slot-is-named'),
  batchesSignals: (): boolean => patched('signals-in-batches'),
  answersUnfollowed: (): boolean => patched('unfollowed-clusters'),
  resumesPausedMembers: (): boolean => patched('resume-paused-members'),
  countsLossOnce: (): boolean => patched('loss-counts-once'),
  keepsEndWhileFinding: (): boolean => patched('ends-while-found'),
  asksOncePerWave: (): boolean => patched('wave-asks-once'),
  asksOnceToFinalize: (): boolean => patched('finalize-asks-once'),
  endsSkippedCluster: (): boolean => patched('skipped-cluster-ends'),
  verifiesSkippedName: (): boolean => patched('skipped-name-is-verified'),
  removesThrottle: (): boolean => patched('limit-is-removed'),
};

/** Call this before a decision, because a replay may have ended since the last one. */
export function chooseRules(state: ReplayedRules): void {
  state.hasOldRules = !patched('fleet-rules-2');
  chooseReportRules(state);
  state.overlooksLostClusters = !patched('lost-clusters-are-adopted');
  state.finalizesOverBudget = !patched('spent-budget-holds-wave');
  state.countsLaterSkips = !patched('later-skips-are-ignored');
}

/** The same for the rules that apply to a cluster's report. */
export function chooseReportRules(state: ReplayedRules): void {
  state.hasSecondRules = !patched('fleet-rules-3');
}
