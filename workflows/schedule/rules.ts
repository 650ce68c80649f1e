/**
 * The behaviour that schedules have gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  /** Before 0.5.0, a run that Temporal started late still began. */
  missesLateRuns: (): boolean => patched('late-runs-are-missed'),
  /** Before 0.5.0, late runs were not counted. */
  countsLateRuns: (): boolean => patched('late-runs-are-counted'),
  /** Before 0.9.0, lateness and the deadline did not count the wait for a worker. */
  countsFromDueTime: (): boolean => patched('counts-from-due-time'),
  /** Before 0.10.0, a waiting run began after a pause or a deletion, and no run sent news. */
  followsSchedule: (): boolean => patched('run-follows-schedule'),
  /** Before 0.11.0, two runs could share a rollout id, and a buffered one outlived a pause. */
  separatesRuns: (): boolean => patched('runs-are-separate'),
  /** Before 0.15.0, a run began during a freeze, and replaced a held, interrupted rollout. */
  obeysStore: (): boolean => patched('freezes'),
  /** Before 0.10.0, the watcher did not know what became of a run. */
  keepsRunNews: (): boolean => patched('run-news'),
};
