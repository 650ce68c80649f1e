/**
 * The behaviour that a migration has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

/** Part of the stored state. True in a history from before the rules of availability. */
export class ReplayedRules {
  hasOldRules = false;
}

const second = (state: ReplayedRules): boolean => !state.hasOldRules;

export const rules = {
  checksBeforeStop: second,
  repeatsPreflight: second,
  awaitsRejoining: second,
  restartsAfterRefusal: second,
  withdrawsRollback: second,
  yieldsToRepair: second,
  auditsOutcome: second,
  notifiesOfGroupWait: second,

  plansGroup: (): boolean => patched('plan-checks-group'),
  dropsRefusedOrder: (): boolean => patched('signed-orders'),
  turnsAfterFailure: (): boolean => patched('turn-after-failure'),
  reportsCancel: (): boolean => patched('cancel-is-reported'),
  notifiesAsOrphan: (): boolean => patched('orphan-notices'),
  expiresPermission: (): boolean => patched('permission-lapses'),
  writesAuditLog: (): boolean => patched('replica-audit'),
  listsPause: (): boolean => patched('pause-is-listed'),
  watchesSpace: (): boolean => patched('space-watch'),
  reportsSetting: (): boolean => patched('reverted-setting'),
  waitsAfterComparison: (): boolean => patched('refusal-after-comparison'),
  waitsIfReverted: (): boolean => patched('reverted-machine'),
  soaksOnIfUnhealthy: (): boolean => patched('unhealthy-finalize'),
  offersRollbackUnread: (): boolean => patched('unread-finalize'),
  keepsLaterFailure: (): boolean => patched('later-failure-is-kept'),
  reportsUnansweredProbe: (): boolean => patched('unanswered-probe'),
};

/** Call this before a decision, because a replay may have ended since the last one. */
export function chooseRules(state: ReplayedRules): void {
  state.hasOldRules = !patched('availability');
}
