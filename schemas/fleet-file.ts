/** The file that `apply` takes: an inventory, schedules and freezes, in the forms of the API. */
import { z } from 'zod';

import { createFreezeSchema } from './http/freeze.ts';
import { declaredInventorySchema } from './http/inventory.ts';
import { createScheduleSchema } from './http/schedule.ts';
import { inventorySchema } from './inventory.ts';
import { nameSchema } from './names.ts';
import { describedPolicySchema, policyFileSchema } from './policy-file.ts';

const { schedule: _name, ...settings } = createScheduleSchema.shape;

const scheduleFields = { ...settings, note: settings.note.unwrap().exactOptional() };

const scheduleSchema = z.strictObject({ ...scheduleFields, policy: policyFileSchema });
const freezeSchema = createFreezeSchema.omit({ name: true });

/** A heading without entries is null in YAML. An absent part is left alone, even by `--prune`. */
function byName<Entry extends z.ZodType>(entry: Entry) {
  return z.record(nameSchema, entry).nullable().exactOptional();
}

export const fleetFileSchema = z.strictObject({
  inventory: inventorySchema.exactOptional(),
  schedules: byName(scheduleSchema),
  freezes: byName(freezeSchema),
});

/** The same with the inventory's list form, which a program writes. */
export const listedFleetFileSchema = fleetFileSchema.extend({
  inventory: declaredInventorySchema.strict(),
});

/** For editors, with every form of a value. */
export const describedFleetFileSchema = z.strictObject({
  inventory: z
    .union([inventorySchema, z.strictObject(declaredInventorySchema.shape)])
    .exactOptional(),
  schedules: byName(z.strictObject({ ...scheduleFields, policy: describedPolicySchema })),
  freezes: byName(freezeSchema),
});

export type FileSchedule = z.infer<typeof scheduleSchema>;
export type FileFreeze = z.infer<typeof freezeSchema>;
