/**
 * A triggered run of a schedule. The scheduled time identifies the run, because its rollout may
 * never begin.
 */
import type { MigrateFleetResult } from '../../workflows/messages.ts';

/**
 * What became of a triggered run. During another rollout of the fleet, the overlap policy skips the
 * run or lets it wait. A freeze or a hold skips it too.
 */
export type TriggeredRun = 'triggered' | 'skipped' | 'waiting';

export interface ScheduleRun {
  readonly schedule: string;
  /** The run's scheduled time, in ISO 8601. */
  readonly scheduledAt: string;
  readonly run?: TriggeredRun;
}

export interface StartedRun extends Required<ScheduleRun> {
  readonly fleet: string;
  /** The id of the run's rollout and of its report. */
  readonly rolloutId: string;
  /** Why the run was skipped. */
  readonly reason?: string;
}

export interface ScheduleRunResult extends MigrateFleetResult {
  readonly rolloutId: string;
}
