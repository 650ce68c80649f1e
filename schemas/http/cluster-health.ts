/** The stored state of the fleet, as the HTTP API and `fleet health` show it. */
import { z } from 'zod';

import { reportTotalsSchema } from './report.ts';

const time = z.number().describe('milliseconds since 1970');

const problemSchema = z.object({
  key: z.string().describe('stays the same while the problem does'),
  text: z.string(),
  atMs: time.exactOptional().describe('when it was last found, if the last check has not looked'),
});

const usageSchema = z.object({
  atMs: time,
  families: z.array(z.string()),
  bytes: z.number().describe('of all members, without kept copies'),
  reclaimableBytes: z.number().nullable().describe('null if a family cannot tell'),
  diskPercent: z.number().describe('how full the fullest disk is'),
  diskHost: z.string(),
});

const resultSchema = z.object({
  atMs: time,
  fleet: z.string().nullable().describe('null for the cluster’s own rollout'),
  rolloutId: z.string(),
  outcome: z.string(),
  reason: z.string().nullable(),
  isCompaction: z.boolean(),
  totals: reportTotalsSchema.exactOptional(),
});

const clusterHealthSchema = z
  .object({
    cluster: z.string(),
    health: z.enum(['healthy', 'unhealthy', 'migrating', 'unknown']),
    checkedMs: time.nullable(),
    problems: z.array(problemSchema).describe('what is wrong, or would block the next run'),
    usage: usageSchema.nullable().describe('the last measurement of all members'),
    expiresMs: time.nullable().describe('when its first token or certificate expires'),
    lastResult: resultSchema.nullable(),
    lastSuccessMs: time.nullable(),
    lastDueMs: time.nullable().describe('when one of its schedules last started a run'),
    nextRun: z
      .object({
        schedule: z.string(),
        atMs: time,
        freeze: z.string().exactOptional().describe('the id of a freeze that covers it then'),
      })
      .nullable(),
  })
  .meta({ id: 'ClusterHealth' });

export const fleetHealthSchema = z
  .object({ clusters: z.array(clusterHealthSchema).describe('those with problems come first') })
  .meta({ id: 'FleetHealth' });

export const clusterHistorySchema = z
  .object({
    sizes: z.array(
      z.object({ atMs: time, bytes: z.number(), reclaimableBytes: z.number().nullable() }),
    ),
    results: z.array(resultSchema).describe('the newest first'),
  })
  .meta({ id: 'ClusterHistory' });

export const scheduleRunsSchema = z
  .object({
    runs: z.array(
      z.object({
        fleet: z.string(),
        rolloutId: z.string(),
        startedMs: time,
        clusters: z.number(),
        outcomes: z.array(z.object({ outcome: z.string(), clusters: z.number() })),
        totals: reportTotalsSchema.exactOptional(),
        freedBytes: z.number().nullable().describe('as its clusters reported it'),
        outcome: z.string().nullable().describe('null until the run has a report'),
        longestDowntimeMs: z.number().nullable(),
      }),
    ),
  })
  .meta({ id: 'ScheduleRuns' });

export type ClusterHealth = z.infer<typeof clusterHealthSchema>;
export type ClusterHistory = z.infer<typeof clusterHistorySchema>;
export type HealthProblem = z.infer<typeof problemSchema>;
export type StoredResult = z.infer<typeof resultSchema>;
export type StoredRun = z.infer<typeof scheduleRunsSchema>['runs'][number];
