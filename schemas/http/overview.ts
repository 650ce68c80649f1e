/** Everything in progress, and the caller's identity, as the HTTP API shows them. */
import { z } from 'zod';

import { tones } from '../../core/view/headlines.ts';
import { runFields } from './migration.ts';
import { headline } from './summary.ts';

const kind = z.enum(['fleet', 'cluster', 'replica']);

const runNames = {
  kind,
  name: z.string().describe('a fleet or cluster, or `<cluster>/<member>`'),
  id: z.string().nullable().describe('id of the rollout or migration'),
};

const progress = z
  .object({
    to: z.string().nullable().describe('the target'),
    parts: z
      .array(z.object({ tone: z.enum(tones), count: z.number().int() }))
      .describe('its clusters, members or steps, by state'),
    text: z.string(),
  })
  .meta({ id: 'RunProgress' });

export const overviewSchema = z
  .object({
    waiting: z
      .array(
        z.object({
          kind,
          name: z.string(),
          waits: z.string().describe('the kind of the wait, such as `approval`'),
          reason: z.string().nullable().describe('null if the workflow was not queried'),
          remedy: z.string().nullable(),
          sinceMs: z.number().nullable(),
        }),
      )
      .describe('runs that wait for an operator, the most urgent first'),
    runs: z
      .array(
        z.object({
          ...runNames,
          startedAt: runFields.startedAt,
          state: z
            .string()
            .nullable()
            .describe('its stage, or `waiting-<kind>`; null without search attributes'),
          headline,
          phase: z.string().nullable().describe('of a replica'),
          fleet: z.string().nullable().describe('that a cluster belongs to'),
          progress: progress
            .nullable()
            .describe('of the newest runs, once their workflows have answered an earlier request'),
        }),
      )
      .describe('runs in progress, without the members of cluster rollouts'),
    unanswered: z
      .string()
      .nullable()
      .describe('why no workflow answers, so that the states may be old; otherwise null'),
    isWhole: z.boolean().describe('false if there are more than are listed'),
    ended: z
      .array(
        z.object({
          ...runNames,
          ...runFields,
          outcome: z.string().nullable().describe('such as `rolled-back`'),
        }),
      )
      .describe('the runs that ended most recently'),
  })
  .meta({ id: 'Overview' });
