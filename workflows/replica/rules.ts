/**
 * The behaviour that a migration has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

const releases = ['0.6.0', '0.12.0', '0.13.0', '0.14.0', '0.15.0'] as const;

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
  /** Before 0.6.0, a migration did not check its group itself before a stop. */
  checksBeforeStop: since('0.6.0'),
  /** Before 0.6.0, a preflight stayed valid however long the stop waited. */
  repeatsPreflight: since('0.6.0'),
  /** Before 0.6.0, the lock was released before the node had rejoined. */
  awaitsRejoining: since('0.6.0'),
  /** Before 0.6.0, only a refused fence led to a restart of the node. */
  restartsAfterRefusal: since('0.6.0'),
  /** Before 0.6.0, a rollback that had not begun could not be withdrawn. */
  withdrawsRollback: since('0.6.0'),
  /** Before 0.6.0, a repair by hand counted as a failed probe or step. */
  yieldsToRepair: since('0.6.0'),
  /** Before 0.6.0, a decision was logged before the machine had taken it. */
  auditsOutcome: since('0.6.0'),
  /** Before 0.6.0, a wait for the lock or an unsealing was not notified. */
  notifiesOfGroupWait: since('0.6.0'),
  /** Before 0.12.0, a node stayed down after its rollback had failed to start it. */
  repeatsStart: since('0.12.0'),
  /** Before 0.12.0, each wait and each overdue stop had a notification of its own. */
  notifiesOnce: since('0.12.0'),
  /**
   * Before 0.13.0, a migration reported no `Account` (who paused it, whether its node is down), so
   * the advice was a plain resume.
   */
  reportsSituation: since('0.13.0'),
  /** Before 0.13.0, a node that somebody had started after a failed start was not probed. */
  probesStartedNode: since('0.13.0'),
  /** Before 0.14.0, a step that a local pause had refused counted as failed. */
  obeysLocalPause: since('0.14.0'),
  /** Before 0.14.0, a lost keep-alive was not repeated at once, and a rescue was not notified. */
  followsRescue: since('0.14.0'),
  /**
   * Before 0.14.0, an automatic start was still announced although the agent could never allow it.
   */
  givesUpStartInDoubt: since('0.14.0'),
  /** Before 0.15.0, there were no freezes. */
  obeysFreezes: since('0.15.0'),
  /** Before 0.15.0, a member's own pause ended with its migration, unless the store had kept it. */
  passesPauseToRetry: since('0.15.0'),

  /** Before 0.15.0, a request of a terminated rollout counted as a sign that it runs. */
  trustsOnlyDelivery: (): boolean => patched('gone-until-reached'),
  /** Before 0.15.0, the earlier wait was shown until a reverted machine's record was read. */
  endsWaitAtRevert: (): boolean => patched('revert-ends-wait'),
  /** Before 0.15.0, time without probes counted for the soak. */
  countsOnlyProbedSoak: (): boolean => patched('probed-soak'),
  /** Before 0.14.1, a pause that crossed a failure hid it, or retried the failed request. */
  keepsFailureAtPause: (): boolean => patched('pause-keeps-failure'),
  /** Before 0.13.0, only `rescueAfterSeconds` led to a rescue. */
  rescuesByDefault: (): boolean => patched('nodes-come-back'),
  /** Before 0.6.0, a plan did not check the group. */
  plansGroup: (): boolean => patched('plan-checks-group'),
  /** Before 0.5.0, a request that the machine had refused stayed pending. */
  dropsRefusedOrder: (): boolean => patched('signed-orders'),
  /** Before 0.2.0, a failed step delayed a rollback that was requested during it. */
  turnsAfterFailure: (): boolean => patched('turn-after-failure'),
  /** Before 0.4.0, a cancelled rollback was not reported to the rollout. */
  reportsCancel: (): boolean => patched('cancel-is-reported'),
  /** Before 0.5.0, a member whose rollout was gone sent no notifications. */
  notifiesAsOrphan: (): boolean => patched('orphan-notices'),
  /** Before 0.2.0, a permission to cut over outlived the check of the group. */
  expiresPermission: (): boolean => patched('permission-lapses'),
  /** Before 0.5.0, a single migration wrote no audit lines. */
  writesAuditLog: (): boolean => patched('replica-audit'),
  /** Before 0.5.0, the search attribute did not show a pause during a step. */
  listsPause: (): boolean => patched('pause-is-listed'),
  /** Before 0.8.0, free space was not watched in the soak. */
  watchesSpace: (): boolean => patched('space-watch'),
  /** Before 0.6.0 (0764423), a setting that was reverted in the soak was not shown. */
  reportsSetting: (): boolean => patched('reverted-setting'),
  /** Before 0.6.0 (0764423), any failure in `soak-validate` counted as the comparison's. */
  waitsAfterComparison: (): boolean => patched('refusal-after-comparison'),
  /** Before 0.8.0, a reverted machine was not distinguished from other failures. */
  waitsIfReverted: (): boolean => patched('reverted-machine'),
  /** Before 0.8.0, an automatic finalize that was refused waited for an operator. */
  soaksOnIfUnhealthy: (): boolean => patched('unhealthy-finalize'),
  /** Before 0.8.0, no rollback was offered if the record was unread after finalize. */
  offersRollbackUnread: (): boolean => patched('unread-finalize'),
  /** Before 0.6.0 (0764423), a resume also retried a failure that came after it. */
  keepsLaterFailure: (): boolean => patched('later-failure-is-kept'),
  /** Before 0.9.0, a probe without an answer caused no report. */
  reportsUnansweredProbe: (): boolean => patched('unanswered-probe'),
  /** Before 0.10.0, the storage host's alarms were neither shown nor notified. */
  reportsAlarms: (): boolean => patched('host-alarms'),
  /** Before 0.10.0, a pause was not notified, nor reported during a step. */
  showsPause: (): boolean => patched('visible-waits'),
  /** Before 0.10.0, a node stayed down if a step failed again after a cancelled rollback. */
  restartsAfterCancel: (): boolean => patched('visible-waits'),
  /** Before 0.10.0, a comparison in the soak repeated a notification, or lost its reason. */
  keepsSoakReports: ({ alarms }: { readonly alarms?: unknown }): boolean => alarms !== undefined,
};

/** Call it before each decision, because a replay may have ended. */
export function chooseRules(state: Whole): void {
  state.ruleSets = {
    '0.6.0': patched('availability'),
    '0.12.0': patched('unattended'),
    '0.13.0': patched('nodes-come-back'),
    '0.14.0': patched('machine-view'),
    '0.15.0': patched('freezes'),
  };
}
