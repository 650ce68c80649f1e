/**
 * The behaviour that a fleet rollout has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

const releases = [
  '0.3.0',
  '0.4.0',
  '0.6.0',
  '0.8.0',
  '0.9.0',
  '0.10.0',
  '0.10.0 b',
  '0.12.0',
  '0.13.0',
  '0.15.0',
] as const;

/** Whether the rules of each release hold. */
export type RuleSets = Readonly<Partial<Record<(typeof releases)[number], boolean>>>;

const allRuleSets: RuleSets = Object.fromEntries(releases.map((name) => [name, true]));

/**
 * A fleet handles the signals that came with its start before `chooseRules`. They see these sets,
 * or those that the previous run has handed over. Every later release must be off here too.
 */
const firstRuleSets: RuleSets = {
  ...allRuleSets,
  '0.12.0': false,
  '0.13.0': false,
  '0.15.0': false,
};

/** The part of the state that this file changes. */
export class ReplayedRules {
  readonly ruleSets: RuleSets = firstRuleSets;
}

type Whole = { ruleSets: RuleSets };

function since(release: keyof RuleSets): (state: Whole) => boolean {
  return ({ ruleSets }) => ruleSets[release] === true;
}

export const rules = {
  /** Before 0.3.0, a retried cluster did not get the rollback order again. */
  repeatsRollback: since('0.3.0'),
  /** Before 0.3.0, no failed cluster was retried after the deadline. */
  retriesAfterDeadline: since('0.3.0'),
  /** Before 0.3.0, a wave that the deadline had cut short was not finalized. */
  endsWaveAtDeadline: since('0.3.0'),
  /** Before 0.3.0, a recovered cluster between its steps counted against the budget. */
  forgivesRecovered: since('0.3.0'),

  /** Before 0.4.0, a cluster whose workflow was lost had no precedence for slots. */
  retriesLostFirst: since('0.4.0'),
  /** Before 0.4.0, a cluster that was packed without its machines fitted any slot. */
  readsMachinesWhenChosen: since('0.4.0'),
  /** Before 0.4.0, the status did not name clusters that failed to roll back. */
  reportsStuckRollback: since('0.4.0'),
  /** Before 0.4.0, a cluster that was abandoned in its rollback counted as done. */
  failsAbandonedRollback: since('0.4.0'),

  /** Before 0.6.0 (0764423), a rollback or deadline missed clusters without workflows. */
  adoptsLostClusters: since('0.6.0'),
  /** Before 0.8.0, a wave was finalized although the failure budget was spent. */
  holdsWaveOverBudget: since('0.8.0'),
  /** Before 0.9.0, skipped clusters of later waves counted as begun in this one. */
  ignoresLaterSkips: since('0.9.0'),
  /** Before 0.10.0, pauses, other rollouts and a full soak kept a fleet waiting in silence. */
  showsWaits: since('0.10.0'),
  /** Before 0.10.0, a cluster whose workflow was lost in a rollback gave up its slots. */
  continuesLostRollback: since('0.10.0 b'),
  /** Before 0.12.0, a cluster's failure was notified again with each wait that it caused. */
  notifiesOnce: since('0.12.0'),
  /**
   * Before 0.13.0, a fleet reported no `Account` (who paused it, which nodes are down), so the
   * advice was a plain resume.
   */
  reportsSituation: since('0.13.0'),
  /** Before 0.13.0, a cluster with a node down waited for a window and its turn like any other. */
  putsDownNodesFirst: since('0.13.0'),
  /** Before 0.15.0, there were no freezes. */
  obeysFreezes: since('0.15.0'),
  /** Before 0.15.0, a cluster counted as rolling back although an operator had cancelled that. */
  showsCancelledRollback: since('0.15.0'),

  /** Before 0.13.0, every cluster that had begun counted as approved. */
  approvesOnlyByWave: (): boolean => patched('nodes-come-back'),
  /** Before 0.13.0, only `rescueAfterSeconds` led to a rescue. */
  rescuesByDefault: (): boolean => patched('nodes-come-back'),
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
  /** Before 0.14.1, a second request to roll back paused the clusters that were rolling back. */
  rollsBackOnce: (): boolean => patched('rollback-counts-once'),
};

/** Call it before each decision, because a replay may have ended. */
export function chooseRules(state: Whole): void {
  state.ruleSets = {
    '0.3.0': patched('fleet-rules-2'),
    '0.4.0': patched('fleet-rules-3'),
    '0.6.0': patched('lost-clusters-are-adopted'),
    '0.8.0': patched('spent-budget-holds-wave'),
    '0.9.0': patched('later-skips-are-ignored'),
    '0.10.0': patched('visible-waits'),
    '0.10.0 b': patched('lost-rollback-continues'),
    '0.12.0': patched('unattended'),
    '0.13.0': patched('nodes-come-back'),
    '0.15.0': patched('freezes'),
  };
}

/** As {@link chooseRules}, for the rules that apply when a cluster's report arrives. */
export function chooseReportRules(state: Whole): void {
  state.ruleSets = { ...state.ruleSets, '0.4.0': patched('fleet-rules-3') };
}
