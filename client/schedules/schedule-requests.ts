/** The requests that steer a schedule. Its commands and its routes are made from this table. */
import type { Schedules } from '../control-plane.ts';
import type { TriggeredRun } from '../temporal/schedule-client.ts';

/** A request that steers a schedule. Temporal itself carries these out. */
export interface ScheduleRequest {
  readonly description: string;
  /** Replaces the description in the API. */
  readonly summary?: string;
  send(schedules: Schedules, schedule: string, note: string): Promise<TriggeredRun | void>;
}

export const scheduleRequests = {
  pause: {
    description: 'start no further run, and drop one that waits; a begun rollout continues',
    send: (schedules, schedule, note) => schedules.pause(schedule, note),
  },
  resume: {
    description: 'start scheduled runs again',
    send: (schedules, schedule, note) => schedules.resume(schedule, note),
  },
  trigger: {
    description: 'start a run now',
    summary: 'Start a run now, subject to the overlap policy',
    send: async (schedules, schedule) => (await schedules.start(schedule)).run,
  },
  delete: {
    description: 'delete a schedule; rollouts that it has started continue',
    summary: 'Delete the schedule; rollouts that it has started continue',
    send: (schedules, schedule) => schedules.delete(schedule),
  },
} satisfies Readonly<Record<string, ScheduleRequest>>;
