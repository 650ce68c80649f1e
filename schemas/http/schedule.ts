/** Schedules of fleets' rollouts, as the HTTP API takes and shows them. */
import { z } from 'zod';

import { fleetScheduleSchema, requestTimesSchema, scheduleTimesSchema } from '../fleet-schedule.ts';
import { nameSchema } from '../names.ts';
import { requestPolicySchema } from '../policy-file.ts';
import { rolloutPolicySchema } from '../rollout-policy.ts';
import { freezeFields } from './freeze.ts';
import { operationOf, reasonSchema } from './operation.ts';
import { reportTotalsSchema } from './report.ts';
import { fleetPlanSchema, requestSelectionSchema, selectionSchema } from './rollout.ts';

export const scheduleParamsSchema = z.strictObject({ schedule: nameSchema });

export const createScheduleSchema = z
  .strictObject({
    ...fleetScheduleSchema.omit({ snapshot: true, policy: true, requestedBy: true, signed: true })
      .shape,
    when: requestTimesSchema,
    policy: requestPolicySchema,
    /** Selects from the current inventory, and with `followInventory` from each later one. */
    selection: requestSelectionSchema.prefault({}),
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
      z.object({
        rolloutId: z.string(),
        scheduledAt: z.string(),
        startedAt: z.string(),
        state: z.enum(['waiting', 'began', 'missed', 'skipped', 'dropped']).exactOptional(),
        reason: z.string().describe('why it did not begin').exactOptional(),
        beganAt: z.string().describe('when its rollout began').exactOptional(),
        progress: z
          .string()
          .describe('until its rollout has ended: the state that a list of fleets shows')
          .exactOptional(),
        outcome: z.string().exactOptional(),
        totals: reportTotalsSchema.exactOptional(),
      }),
    ),
    running: z.number().int(),
    missed: z.number().int(),
    skipped: z.number().int(),
    /** Notes on where the schedule deviates from its cron expressions. */
    notes: z.array(z.string()).exactOptional(),
    timesInTemporal: z
      .string()
      .describe('what applies instead of "when", after an edit in Temporal')
      .exactOptional(),
    goal: z
      .object({
        to: z.string().nullable(),
        policy: z.array(z.object({ name: z.string(), value: z.string() })),
        bytesPerSecond: z.number().nullable(),
      })
      .describe('the target and the policy of its runs')
      .exactOptional(),
    revision: z.string().describe('changes with its settings and its clusters').exactOptional(),
    followInventory: z.boolean().exactOptional(),
    policy: rolloutPolicySchema.exactOptional(),
    selection: selectionSchema.exactOptional(),
    pinnedClusters: z.array(z.string()).describe('in the order of a run').exactOptional(),
    outdated: z.boolean().describe('the inventory differs, as its notes say').exactOptional(),
    ...freezeFields,
  })
  .meta({ id: 'Schedule' });

const settings = createScheduleSchema.shape;

const keptIfAbsent = {
  paused: settings.paused.unwrap().exactOptional(),
  note: settings.note.unwrap().exactOptional(),
  revision: z.string().max(200).describe('the revision to replace').exactOptional(),
};

const ignored = z.unknown().describe('ignored').exactOptional();

/** The body that creates or replaces a schedule. It also accepts what GET returns. */
export const putScheduleSchema = z
  .strictObject({
    ...(Object.fromEntries(
      Object.keys(scheduleSchema.shape).map((name) => [name, ignored]),
    ) as object),
    ...settings,
    ...keptIfAbsent,
    schedule: nameSchema.exactOptional(),
  })
  .meta({ id: 'PutSchedule' });

export const planScheduleSchema = z
  .strictObject({ ...settings, paused: keptIfAbsent.paused, note: keptIfAbsent.note })
  .meta({ id: 'PlanSchedule' });

export const updateScheduleSchema = z
  .strictObject({
    ...keptIfAbsent,
    fleet: nameSchema.exactOptional(),
    when: requestTimesSchema.exactOptional(),
    timeZone: settings.timeZone.unwrap().exactOptional(),
    overlap: settings.overlap.unwrap().exactOptional(),
    followInventory: settings.followInventory,
    policy: requestPolicySchema.exactOptional(),
    allow: rolloutPolicySchema.shape.allow,
    selection: requestSelectionSchema.exactOptional(),
    reason: settings.reason,
  })
  .meta({ id: 'UpdateSchedule' });

const written = z.string().nullable().describe('null if it is absent; JSON unless it is a text');

export const differencesSchema = z.array(
  z.object({ field: z.string(), from: written, to: written }).meta({ id: 'FieldDifference' }),
);

export const schedulePlanSchema = z
  .object({
    ...fleetPlanSchema.shape,
    pinnedClusters: z.array(z.string()).describe('in the order of a run'),
    paused: z.boolean(),
    timeZone: z.string(),
    next: z.array(z.string()).describe('the first runs; of a cron expression, within two months'),
    notes: z.array(z.string()).describe('runs that a clock change skips or repeats'),
    differences: differencesSchema.exactOptional().describe('present if the schedule exists'),
  })
  .meta({ id: 'SchedulePlan' });

export const scheduleEditOperationSchema = operationOf(
  'ScheduleEditOperation',
  z.object({
    schedule: z.string(),
    revision: z
      .string()
      .describe('in a dry run the present one, which is empty for a new schedule'),
    changed: z.boolean(),
    plan: schedulePlanSchema.exactOptional(),
  }),
);

export const scheduleListSchema = z
  .object({ items: z.array(scheduleSchema) })
  .meta({ id: 'ScheduleList' });

export const scheduleFilterSchema = z.strictObject({
  limit: z.coerce.number().int().min(1).max(1000).default(50),
});

export const scheduleOperationSchema = operationOf(
  'ScheduleOperation',
  z.object({
    schedule: z.string(),
    run: z.enum(['triggered', 'skipped', 'waiting']).describe('of a trigger').exactOptional(),
    scheduledAt: z.string().describe('names the triggered run in "result"').exactOptional(),
    fleet: z.string().exactOptional(),
    rolloutId: z.string().describe('of the triggered run, and of its report').exactOptional(),
    reason: z.string().describe('why it was skipped').exactOptional(),
  }),
);

export const schedulePlanOperationSchema = operationOf('SchedulePlanOperation', schedulePlanSchema);

export type SchedulePlan = z.infer<typeof schedulePlanSchema>;
export type CreateSchedule = z.infer<typeof createScheduleSchema>;
