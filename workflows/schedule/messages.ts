/** The signals between a schedule's clients, its runs and its watcher. */
import { defineSignal } from '@temporalio/workflow';

/** What has become of a run. A `dropped` run had not begun when its schedule was paused. */
export interface RunNews {
  readonly rolloutId: string;
  readonly state: 'waiting' | 'began' | 'missed' | 'skipped' | 'dropped';
  readonly atMs: number;
}

/** From a run to the watcher. */
export const runNewsSignal = defineSignal<[RunNews]>('runNews');

export interface ScheduleStop {
  readonly how: 'paused' | 'deleted';
  readonly atMs: number;
}

/** From a client to the runs that existed when it paused or deleted their schedule. */
export const scheduleStoppedSignal = defineSignal<[ScheduleStop]>('scheduleStopped');
