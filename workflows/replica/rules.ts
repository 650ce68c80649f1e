/**
 * The behaviour that a migration has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  dropsRefusedOrder: (): boolean => patched('signed-orders'),
  turnsAfterFailure: (): boolean => patched('turn-after-failure'),
  reportsCancel: (): boolean => patched('cancel-is-reported'),
  notifiesAsOrphan: (): boolean => patched('orphan-notices'),
  expiresPermission: (): boolean => patched('permission-lapses'),
  writesAuditLog: (): boolean => patched('replica-audit'),
  listsPause: (): boolean => patched('pause-is-listed'),
};
