/** The file that `apply` takes: an inventory, schedules and freezes, in the forms of the API. */
import { z } from 'zod';

import { isoTimeOf } from '../core/migration/freeze-period.ts';
import { createFreezeSchema } from './http/freeze.ts';
import { declaredInventorySchema } from './http/inventory.ts';
import { createScheduleSchema } from './http/schedule.ts';
import { inventorySchema } from './inventory.ts';
import { nameSchema } from './names.ts';
import { isObject, maxProblems, readGenerated, valueAt } from './parsing/generated-values.ts';
import { describedPolicySchema, policyFileSchema } from './policy-file.ts';

const { schedule: _name, ...settings } = createScheduleSchema.shape;

const scheduleFields = { ...settings, note: settings.note.unwrap().exactOptional() };

const scheduleSchema = z.preprocess(
  withIsoTime,
  z.strictObject({ ...scheduleFields, policy: policyFileSchema }),
);
const freezeSchema = createFreezeSchema.omit({ name: true });

/** YAML's own timestamps have a space. Without an offset, the schedule's time zone applies. */
function withIsoTime(given: unknown): unknown {
  const at = valueAt(given, ['when', 'at']);
  if (!isObject(given) || typeof at !== 'string' || isoTime.safeParse(at).success) return given;
  const { when, timeZone } = given;
  const iso = isoTimeOf(at, typeof timeZone === 'string' ? timeZone : 'UTC');
  return { ...given, when: { ...(when as object), at: iso } };
}

const isoTime = z.iso.datetime({ offset: true });

const withoutValue =
  'has no value, as after a failed template: give it entries, write {} for none, or remove it';

/**
 * The schema of a part whose entries are keyed by name. An absent part is left alone, even by
 * `--prune`. The check ends after 20 problems.
 */
function byName<Entry>(entry: z.ZodType<Entry>) {
  const error = ({ input }: { readonly input?: unknown }): string | undefined =>
    input === null ? withoutValue : undefined;
  return z
    .record(nameSchema, z.unknown(), { error })
    .transform((given, { issues }): Record<string, Entry> => {
      const entries: [string, Entry][] = [];
      for (const [name, input] of Object.entries(given)) {
        if (issues.length >= maxProblems) break;
        const read = readGenerated(entry, input);
        if (read.ok) entries.push([name, read.value]);
        for (const { path, message } of read.ok ? [] : read.problems.slice(0, maxProblems))
          issues.push({ code: 'custom', input, path: [name, ...path], message });
      }
      return Object.fromEntries(entries);
    })
    .exactOptional();
}

export const fleetFileSchema = z.strictObject({
  inventory: inventorySchema.exactOptional(),
  schedules: byName(scheduleSchema),
  freezes: byName(freezeSchema),
});

/** A fleet's file with the inventory in its list form, which a program writes. */
export const listedFleetFileSchema = fleetFileSchema.extend({
  inventory: declaredInventorySchema.strict(),
});

/** The schema for editors, with every form of a value. */
export const describedFleetFileSchema = z.strictObject({
  inventory: z
    .union([inventorySchema, z.strictObject(declaredInventorySchema.shape)])
    .exactOptional(),
  schedules: z
    .record(nameSchema, z.strictObject({ ...scheduleFields, policy: describedPolicySchema }))
    .exactOptional(),
  freezes: z.record(nameSchema, freezeSchema).exactOptional(),
});

export type FileSchedule = z.infer<typeof scheduleSchema>;
export type FileFreeze = z.infer<typeof freezeSchema>;
