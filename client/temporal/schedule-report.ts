/** The report of a schedule, made from Temporal's description of it. */
import type { ScheduleDescription } from '@temporalio/client';
import { z } from 'zod';

import type { Selection } from '../../control/rollouts/rollout-input.ts';
import { fail } from '../../core/errors.ts';
import { scheduledRolloutId, scheduleId } from '../../core/ids.ts';
import type { WithFreezes } from '../../core/migration/freezes.ts';
import { clockChangeNotes } from '../../core/time/clock-changes.ts';
import { parseCron, serverDifference, type Cron } from '../../core/time/cron.ts';
import { isKnownZone } from '../../core/time/time-zone.ts';
import { plannedGoal } from '../../core/view/rollout-policy.ts';
import { fleetScheduleSchema, type FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { ReportTotals } from '../../schemas/http/report.ts';
import type { RunNews } from '../../workflows/messages.ts';
import { driftOf } from './schedule-drift.ts';
import { revisionOf, settingsOf, type ScheduleSettings } from './schedule-settings.ts';

/** How many upcoming run times are shown. */
const shownTimes = 5;

const idPrefix = scheduleId('');

export interface ScheduledRun {
  readonly rolloutId: string;
  readonly scheduledAt: string;
  /** When Temporal started the run, whose rollout may begin later or never. */
  readonly startedAt: string;
  /** Absent until a control worker takes the run, and for the runs of earlier releases. */
  readonly state?: RunNews['state'];
  /** Why it did not begin. */
  readonly reason?: string;
  /** When its rollout began. */
  readonly beganAt?: string;
  /** Until its rollout has ended: the state that a list of fleets shows. */
  readonly progress?: string;
  /** This and the totals come from the rollout's report in the control store. */
  readonly outcome?: string;
  readonly totals?: ReportTotals;
}

export interface ScheduleReport extends WithFreezes {
  readonly schedule: string;
  readonly fleet: string;
  readonly snapshot: string;
  readonly when: FleetSchedule['when'];
  readonly timeZone: string;
  readonly overlap: FleetSchedule['overlap'];
  readonly paused: boolean;
  readonly note: string;
  readonly requestedBy: string;
  /**
   * The times of the next runs in ISO 8601, UTC, the nearest first; empty for a schedule that is
   * over or paused.
   */
  readonly next: readonly string[];
  /** The most recent runs, newest first. */
  readonly recent: readonly ScheduledRun[];
  readonly running: number;
  /** Runs that could not begin in time, because Temporal or the control worker was down. */
  readonly missed: number;
  /** Runs that were skipped because the previous run was still in progress. */
  readonly skipped: number;
  /**
   * Notes on where the schedule deviates from its cron expressions: if an earlier release created
   * it, and at times that a clock change skips or repeats.
   */
  readonly notes?: readonly string[];
  /** The times that apply instead of `when`, if somebody has edited them in Temporal. */
  readonly timesInTemporal?: string;
  /** The target and the policy of its runs. */
  readonly goal?: ReturnType<typeof plannedGoal>;
  /**
   * Identifies this version of the schedule. It changes with the schedule's settings, its pause and
   * its pinned configuration.
   */
  readonly revision?: string;
  readonly followInventory?: boolean;
  /**
   * The policy of its runs. This and the next three fields come from the control store, and are
   * absent without it.
   */
  readonly policy?: FleetSchedule['policy'];
  readonly selection?: Selection;
  readonly pinnedClusters?: readonly string[];
  readonly outdated?: boolean;
}

/** The part of a schedule that only the request of its runs has. */
export const runSchema = z.object(fleetScheduleSchema.pick({ policy: true, signed: true }).shape);

/** Explains why a schedule does not run as its settings say, with the remedy. Null if it does. */
export function timesProblem(
  report: Pick<ScheduleReport, 'schedule' | 'timeZone' | 'timesInTemporal'>,
): string | null {
  const { schedule, timeZone, timesInTemporal } = report;
  const update = `quorumshift schedule update ${schedule}`;
  if (!isKnownZone(timeZone))
    return `Its time zone "${timeZone}" is unknown, so times are shown in UTC. Run "${update} --time-zone <name>" with a name such as Europe/Berlin.`;
  if (timesInTemporal === undefined) return null;
  return `Its times were edited in Temporal, which now has ${timesInTemporal}. To restore them, run "${update} --time-zone ${timeZone}".`;
}

function notesOf({ when, timeZone, asCron }: ScheduleSettings): string[] {
  if (!('cron' in when) || !isKnownZone(timeZone)) return [];
  const differences = asCron
    ? []
    : when.cron.flatMap((expression) => {
        const difference = serverDifference(expression);
        return difference === null ? [] : [`"${expression}": ${difference}`];
      });
  const crons = when.cron.map(parseCron).filter((cron): cron is Cron => typeof cron !== 'string');
  return [...differences, ...clockChangeNotes(crons, { timeZone, nowMs: Date.now() })];
}

/**
 * Turns Temporal's description of a schedule into a report.
 * @throws `schedule.not-found` for a foreign schedule that has Quorumshift's prefix
 */
export function reportOf(described: ScheduleDescription): ScheduleReport {
  const { scheduleId: id, state, info, action } = described;
  const schedule = id.slice(idPrefix.length);
  const settings = settingsOf(described);
  if (settings === undefined) throw fail('schedule.not-found', { schedule });
  const { fleet, snapshot, when, timeZone, overlap, requestedBy, followInventory } = settings;
  const { paused, note = '', remainingActions } = state;
  const isOver = remainingActions === 0;
  const drift = driftOf(described, settings);
  const edited = drift === null ? {} : { timesInTemporal: drift };
  const problem = timesProblem({ schedule, timeZone, ...edited });
  const run = runSchema.safeParse(action.args?.[0]).data;
  return {
    schedule,
    fleet,
    snapshot,
    when,
    timeZone,
    overlap,
    requestedBy,
    paused,
    note,
    next:
      isOver || paused
        ? []
        : info.nextActionTimes.slice(0, shownTimes).map((time) => time.toISOString()),
    recent: info.recentActions.toReversed().map(({ scheduledAt, takenAt }) => ({
      rolloutId: scheduledRolloutId(scheduledAt),
      scheduledAt: scheduledAt.toISOString(),
      startedAt: takenAt.toISOString(),
    })),
    running: info.runningActions.length,
    missed: info.numActionsMissedCatchupWindow,
    skipped: info.numActionsSkippedOverlap,
    notes: problem === null ? notesOf(settings) : [problem],
    ...edited,
    revision: revisionOf({ ...settings, paused, note }),
    followInventory,
    ...(run && { goal: plannedGoal(run.policy) }),
  };
}
