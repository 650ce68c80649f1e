/**
 * A schedule's settings as they were given, because the server returns times in its own form.
 * Not every server can change a schedule's memo, and earlier releases refuse new fields there, so
 * `settings` in the memo of its action takes precedence.
 */
import { createHash } from 'node:crypto';

import type { ScheduleDescription } from '@temporalio/client';
import { z } from 'zod';

import { canonicalJson } from '../../core/text/canonical-json.ts';
import { fleetScheduleSchema, type FleetSchedule } from '../../schemas/fleet-schedule.ts';

const settingsSchema = z.object({
  ...fleetScheduleSchema.pick({
    fleet: true,
    snapshot: true,
    when: true,
    timeZone: true,
    overlap: true,
    requestedBy: true,
  }).shape,
  /** Whether the server runs when cron would. Earlier releases gave it only the expressions. */
  asCron: z.boolean().default(false),
  followInventory: z.boolean().default(false),
});

export type ScheduleSettings = z.infer<typeof settingsSchema>;

/**
 * Reads a schedule's settings from its memo. Undefined for a schedule that is not Quorumshift's.
 */
export function settingsOf({ memo, action }: ScheduleDescription): ScheduleSettings | undefined {
  return settingsSchema.safeParse(action.memo?.['settings'] ?? memo).data;
}

export function memoOf(given: FleetSchedule): Omit<ScheduleSettings, 'followInventory'> {
  const { fleet, snapshot, when, timeZone, overlap, requestedBy } = given;
  return { fleet, snapshot, when, timeZone, overlap, requestedBy, asCron: true };
}

/**
 * Computes a schedule's revision. It is a digest instead of a counter, so that it also covers a
 * pause by any client.
 */
export function revisionOf(given: Omit<FleetSchedule, 'schedule' | 'policy'>): string {
  const { fleet, snapshot, when, timeZone, overlap, paused, note, followInventory = false } = given;
  const parts = [fleet, snapshot, when, timeZone, overlap, paused, note, followInventory];
  return createHash('sha256').update(canonicalJson(parts)).digest('hex').slice(0, 16);
}
