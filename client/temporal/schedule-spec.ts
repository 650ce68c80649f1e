/** A schedule's times and policies in the forms that Temporal takes. */
import type { ScheduleDescription, ScheduleOptions, ScheduleSpec } from '@temporalio/client';
import {
  encodeSchedulePolicies,
  encodeScheduleSpec,
  encodeScheduleState,
} from '@temporalio/client/lib/schedule-helpers';
import { defaultPayloadConverter } from '@temporalio/common';

import { fail } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { parseCron } from '../../core/time/cron.ts';
import { betterSpelling, isZoneName } from '../../core/time/time-zone.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { ScheduledFleetRequest } from '../../workflows/messages.ts';
import { memoOf, settingsOf } from './schedule-settings.ts';

/**
 * A run that cannot begin within this time is missed, and reported. Temporal's default is a year.
 */
const catchupWindow = '1 minute';

/**
 * The catch-up window of a `buffer-one` schedule. Temporal's new scheduler also drops a run that
 * has waited for another for longer than the window. Such a schedule's runs therefore decide for
 * themselves whether they were missed.
 */
const bufferedWindow = '365 days';

export function refusedTimes(schedule: string, why: string, cause?: unknown): Error {
  const reason = `the times of schedule ${schedule} are refused: ${why}`;
  return fail('usage.invalid', { reason }, { cause });
}

type Times = Pick<FleetSchedule, 'schedule' | 'when' | 'timeZone'>;

/** Null if Temporal accepts the zone. Temporal is sent a zone only with cron expressions. */
export function zoneProblem({ when, timeZone }: Omit<Times, 'schedule'>): string | null {
  if (!isZoneName(timeZone))
    return `"${timeZone}" is not a time zone: use an IANA name such as Europe/Berlin`;
  const better = 'cron' in when ? betterSpelling(timeZone) : null;
  return better && `capitals matter in the time zone "${timeZone}": write ${better}`;
}

function requireZone(given: Times): void {
  const problem = zoneProblem(given);
  if (problem !== null) throw refusedTimes(given.schedule, problem);
}

/** Converts a schedule's times to Temporal's form. @throws `usage.invalid` */
export function specOf(given: Times): ScheduleSpec {
  const { schedule, when, timeZone } = given;
  requireZone(given);
  if ('cron' in when) {
    const cronExpressions = when.cron.flatMap((expression) => {
      const cron = parseCron(expression);
      if (typeof cron !== 'string') return cron.forServer;
      throw refusedTimes(schedule, `"${expression}": ${cron}`);
    });
    return { cronExpressions, timezone: timeZone };
  }
  if ('everySeconds' in when) {
    const { everySeconds, offsetSeconds } = when;
    return { intervals: [{ every: everySeconds * 1000, offset: offsetSeconds * 1000 }] };
  }
  const at = new Date(when.at);
  if (at.getTime() <= Date.now()) throw refusedTimes(schedule, `${when.at} is in the past`);
  return {
    calendars: [
      {
        year: at.getUTCFullYear(),
        month: monthNames[at.getUTCMonth()] ?? 'JANUARY',
        dayOfMonth: at.getUTCDate(),
        hour: at.getUTCHours(),
        minute: at.getUTCMinutes(),
        second: at.getUTCSeconds(),
      },
    ],
  };
}

const monthNames = [
  'JANUARY',
  'FEBRUARY',
  'MARCH',
  'APRIL',
  'MAY',
  'JUNE',
  'JULY',
  'AUGUST',
  'SEPTEMBER',
  'OCTOBER',
  'NOVEMBER',
  'DECEMBER',
] as const;

export function policiesOf({ overlap }: FleetSchedule): NonNullable<ScheduleOptions['policies']> {
  return overlap === 'skip'
    ? { catchupWindow, overlap: 'SKIP' }
    : { catchupWindow: bufferedWindow, overlap: 'BUFFER_ONE' };
}

const payloadOf = (value: unknown) => defaultPayloadConverter.toPayload(value);

/**
 * Builds the updated schedule in the server's form, because the SDK's own update sends no conflict
 * token.
 */
export function replacementOf(
  described: ScheduleDescription,
  given: FleetSchedule,
  {
    run,
    pinnedId,
    resetsTimes = false,
  }: { run: ScheduledFleetRequest; pinnedId: string | undefined; resetsTimes?: boolean },
): NonNullable<ScheduleDescription['raw']['schedule']> {
  const { when, timeZone, paused, note, followInventory = false } = given;
  const { spec = null, action, state } = described.raw.schedule ?? {};
  const before = settingsOf(described);
  if (timeZone !== before?.timeZone) requireZone(given);
  const keepsTimes =
    !resetsTimes &&
    canonicalJson(before?.when ?? null) === canonicalJson(when) &&
    (timeZone === before?.timeZone || !('cron' in when));
  const asCron = !keepsTimes || before?.asCron === true;
  const fields = {
    ...action?.startWorkflow?.memo?.fields,
    ...(pinnedId !== undefined && { pinnedId: payloadOf(pinnedId) }),
    settings: payloadOf({ ...memoOf(given), asCron, followInventory }),
  };
  const input = { payloads: [payloadOf(run)] };
  const limit = keepsTimes
    ? state
    : encodeScheduleState('at' in when ? { remainingActions: 1 } : {});
  return {
    spec: keepsTimes ? spec : encodeScheduleSpec(specOf(given)),
    action: { startWorkflow: { ...action?.startWorkflow, input, memo: { fields } } },
    policies: encodeSchedulePolicies(policiesOf(given)),
    state: { ...limit, paused, notes: note },
  };
}
