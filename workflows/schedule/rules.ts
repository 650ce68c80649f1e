/**
 * The behaviour that schedules have gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  missesLateRuns: (): boolean => patched('late-runs-are-missed'),
  countsLateRuns: (): boolean => patched('late-runs-are-counted'),
  countsFromDueTime: (): boolean => patched('counts-from-due-time'),
};
