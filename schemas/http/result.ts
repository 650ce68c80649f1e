/** The ids that name a run in a request, and the results of runs. */
import { z } from 'zod';

import { migrationInputSchema } from '../migration.ts';
import { rolloutIdSchema } from '../names.ts';
import { migrationStatusSchema } from './migration.ts';
import { reportTotalsSchema } from './report.ts';
import { fleetStatusSchema, memberStatusSchema, rolloutOutcome } from './rollout.ts';

const only = 'only this run; by default, the latest';

export const migrationQuerySchema = z.strictObject({
  migrationId: migrationInputSchema.shape.migrationId.describe(only).exactOptional(),
});

export const rolloutQuerySchema = z.strictObject({
  rolloutId: rolloutIdSchema.describe(only).exactOptional(),
});

export type RunQuerySchema = typeof migrationQuerySchema | typeof rolloutQuerySchema;

export const scheduleRunQuerySchema = z.strictObject({
  scheduledAt: z.iso.datetime().describe('as the trigger has returned it'),
});

const text = z.string().nullable();

function resultOf(fields: z.ZodRawShape): z.ZodType {
  return z
    .object({ ...fields, reason: text, totals: reportTotalsSchema.exactOptional() })
    .nullable()
    .describe('null until the run has ended');
}

const ofFleet = { outcome: rolloutOutcome, counts: fleetStatusSchema.shape.counts };
const members = z.record(z.string(), memberStatusSchema.shape.stage);

export const migrationResultSchema = z
  .object({
    migrationId: text,
    result: resultOf({ outcome: migrationStatusSchema.shape.outcome.unwrap() }),
  })
  .meta({ id: 'MigrationResult' });

export const clusterResultSchema = z
  .object({ rolloutId: text, result: resultOf({ outcome: rolloutOutcome, members }) })
  .meta({ id: 'ClusterResult' });

export const fleetResultSchema = z
  .object({ rolloutId: text, result: resultOf(ofFleet) })
  .meta({ id: 'FleetResult' });

export const scheduleResultSchema = z
  .object({ result: resultOf({ rolloutId: z.string(), ...ofFleet }) })
  .meta({ id: 'ScheduleResult' });
