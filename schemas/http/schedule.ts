/** Schedules of fleets' rollouts, as the HTTP API takes and shows them. */
import { z } from 'zod';

import { fleetScheduleSchema, scheduleTimesSchema } from '../fleet-schedule.ts';
import { nameSchema } from '../names.ts';
import { rolloutPolicySchema } from '../rollout-policy.ts';
import { operationOf, reasonSchema } from './operation.ts';
import { fleetPlanSchema, selectionSchema } from './rollout.ts';

export const scheduleParamsSchema = z.strictObject({ schedule: nameSchema });

export const createScheduleSchema = z
  .strictObject({
    ...fleetScheduleSchema.omit({ snapshot: true, policy: true, requestedBy: true, signed: true })
      .shape,
    policy: rolloutPolicySchema,
    /** Selects from the inventory that is current when the schedule is created. */
    selection: selectionSchema.prefault({}),
    reason: reasonSchema.exactOptional(),
  })
  .meta({ id: 'CreateSchedule' });

export const scheduleSchema = z
  .object({
    schedule: z.string(),
    fleet: z.string(),
    snapshot: z.string(),
    when: scheduleTimesSchema,
    timeZone: z.string(),
    overlap: z.enum(['skip', 'buffer-one']),
    paused: z.boolean(),
    note: z.string(),
    requestedBy: z.string(),
    next: z.array(z.string()),
    recent: z.array(
      z.object({ rolloutId: z.string(), scheduledAt: z.string(), startedAt: z.string() }),
    ),
    running: z.number().int(),
    missed: z.number().int(),
    skipped: z.number().int(),
    /** Notes on where the schedule deviates from its cron expressions. */
    notes: z.array(z.string()).exactOptional(),
    goal: z
      .object({
        to: z.string().nullable(),
        policy: z.array(z.object({ name: z.string(), value: z.string() })),
        bytesPerSecond: z.number().nullable(),
      })
      .describe('the target and the policy of its runs')
      .exactOptional(),
  })
  .meta({ id: 'Schedule' });

export const scheduleListSchema = z
  .object({ items: z.array(scheduleSchema) })
  .meta({ id: 'ScheduleList' });

export const scheduleFilterSchema = z.strictObject({
  limit: z.coerce.number().int().min(1).max(1000).default(50),
});

export const scheduleOperationSchema = operationOf(
  'ScheduleOperation',
  z.object({ schedule: z.string() }),
);

export const schedulePlanOperationSchema = operationOf(
  'SchedulePlanOperation',
  z.object({
    ...fleetPlanSchema.shape,
    next: z.array(z.string()).describe('the first runs; of a cron expression, within two months'),
    notes: z.array(z.string()).describe('runs that a clock change skips or repeats'),
  }),
);

export type CreateSchedule = z.infer<typeof createScheduleSchema>;
