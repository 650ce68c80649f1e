/** A replica's journal and write latency, as its machine reports them. */
import { z } from 'zod';

export const journalFilterSchema = z.strictObject({
  before: z.coerce
    .number()
    .int()
    .min(1)
    .max(Number.MAX_SAFE_INTEGER)
    .exactOptional()
    .describe('the `next` value of the previous page'),
});

export const journalPageSchema = z
  .object({
    lines: z.array(
      z.object({
        seq: z.number().int(),
        at: z.string(),
        event: z.string(),
        by: z.string(),
        step: z.string(),
        what: z.string(),
      }),
    ),
    next: z.number().int().nullable().describe('null on the last page'),
  })
  .meta({ id: 'JournalPage' });

export const latencySchema = z
  .object({
    /** Null where no storage host serves the replica. */
    latency: z
      .object({
        appendP50Ms: z.number(),
        appendP99Ms: z.number(),
        mirrorLagP99Ms: z.number().describe('how much longer the mirror took; 0 without one'),
        entriesPerSecond: z.number(),
      })
      .nullable(),
  })
  .meta({ id: 'ReplicaLatency' });
