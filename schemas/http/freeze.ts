/** Freezes, which keep new work from starting (OPS-21). */
import { z } from 'zod';

import { nameSchema } from '../names.ts';
import { operationOf, reasonSchema } from './operation.ts';

export const freezeSchema = z
  .object({
    id: z.string(),
    name: z.string().exactOptional(),
    by: z.string(),
    reason: z.string(),
    cluster: z.string().nullable().describe('it covers everything if this and "labels" are null'),
    labels: z.record(z.string(), z.string()).nullable(),
    createdMs: z.number(),
    fromMs: z.number().nullable().describe('null if it began when it was created'),
    untilMs: z.number().nullable().describe('exclusive; null if it lasts until it is lifted'),
  })
  .meta({ id: 'Freeze' });

/** The field of a report, a plan or a schedule. */
export const freezeFields = {
  freezes: z
    .array(freezeSchema)
    .readonly()
    .exactOptional()
    .describe('the standing and the coming freezes that cover any of its clusters'),
};

const momentSchema = z.string().max(64);

export const createFreezeSchema = z
  .strictObject({
    name: nameSchema.exactOptional().describe('a repeated request finds the freeze of this name'),
    reason: reasonSchema,
    cluster: nameSchema.exactOptional().describe('without this and "labels", it covers everything'),
    labels: z.record(nameSchema, z.string().max(256)).exactOptional(),
    from: momentSchema.exactOptional().describe('a date or a time in ISO 8601; by default now'),
    until: momentSchema.exactOptional().describe('a date includes that day; by default no end'),
    timeZone: z
      .string()
      .max(64)
      .exactOptional()
      .describe('of dates, and of times without an offset; by default UTC'),
  })
  .meta({ id: 'CreateFreeze' });

export const freezeWaitSchema = z.object({
  effectiveMs: z.number().describe('no permission to stop or cut over is valid after this time'),
  waitMs: z
    .number()
    .describe('how long the permissions that were given before stay valid; 0 if there are none'),
});

const createdFreezeSchema = z
  .object({
    freeze: freezeSchema,
    ...freezeWaitSchema.shape,
    down: z
      .array(z.string())
      .nullable()
      .describe('the covered replicas whose nodes a run has stopped; null if that is unknown'),
    warnings: z.array(z.string()),
  })
  .meta({ id: 'CreatedFreeze' });

const liftedFreezeSchema = z
  .object({
    freeze: freezeSchema,
    fresh: z.boolean().describe('false if it had been lifted or had ended already'),
  })
  .meta({ id: 'LiftedFreeze' });

export const createFreezeOperationSchema = operationOf(
  'CreateFreezeOperation',
  createdFreezeSchema,
);
export const liftFreezeOperationSchema = operationOf('LiftFreezeOperation', liftedFreezeSchema);
export const freezeListSchema = z
  .object({ items: z.array(freezeSchema) })
  .meta({ id: 'FreezeList' });
export const freezeParamsSchema = z.strictObject({ id: z.string().min(1).max(64) });
export const liftFreezeQuerySchema = z.strictObject({ reason: reasonSchema.exactOptional() });

export type CreateFreeze = z.infer<typeof createFreezeSchema>;
export type FreezeWait = z.infer<typeof freezeWaitSchema>;
export type CreatedFreeze = z.infer<typeof createdFreezeSchema>;
export type LiftedFreeze = z.infer<typeof liftedFreezeSchema>;
