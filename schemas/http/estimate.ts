/** What a fleet's rollout would do, from the reports of some of its agents. */
import { z } from 'zod';

import { freezeFields } from './freeze.ts';
import { operationOf } from './operation.ts';

const amount = z.number().nullable();
const texts = z.array(z.string()).readonly();

const figures = {
  gainBytes: amount.describe('what a compaction would free; null for any other migration'),
  downtimeMs: amount.describe('the longest stop of one member; 0 if none is stopped'),
};

const fleetEstimateSchema = z.object({
  fleet: z.string(),
  clusters: z.array(
    z.object({
      cluster: z.string(),
      wave: z.string(),
      hosts: texts,
      members: z.number(),
      bytes: amount.describe('null if it was not measured, or its agents did not respond'),
      ...figures,
      refusals: texts,
      warnings: texts,
    }),
  ),
  waves: z.array(
    z.object({ name: z.string(), from: z.number(), to: z.number(), estimateMs: z.number() }),
  ),
  machines: z.number(),
  bytes: z.number(),
  ...figures,
  assumptions: texts,
});

export const nextRunQuestionSchema = z.strictObject({
  measure: z.number().int().min(0).max(1000).default(5).describe('how many clusters are asked'),
});

const nextRunSchema = z
  .object({
    schedule: z.string(),
    next: z.string().nullable().describe('when it is due; null if the schedule is paused or over'),
    timeZone: z.string(),
    notes: texts,
    ...fleetEstimateSchema.shape,
    ...freezeFields,
  })
  .meta({ id: 'NextRun' });

export const nextRunOperationSchema = operationOf('NextRunOperation', nextRunSchema);

export type FleetEstimate = z.infer<typeof fleetEstimateSchema>;
export type NextRun = z.infer<typeof nextRunSchema>;
