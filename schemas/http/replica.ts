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

/** Null where no storage host serves the replica. */
const latency = z
  .object({
    appendP50Ms: z.number(),
    appendP99Ms: z.number(),
    mirrorLagP99Ms: z.number().describe('how much longer the mirror took; 0 without one'),
    entriesPerSecond: z.number(),
  })
  .nullable();

export const latencySchema = z.object({ latency }).meta({ id: 'ReplicaLatency' });

export const historyFilterSchema = z.strictObject({
  after: z.coerce
    .number()
    .int()
    .min(0)
    .max(Number.MAX_SAFE_INTEGER)
    .default(0)
    .describe('only samples with a later `atMs`'),
});

export const historySchema = z
  .object({
    samples: z
      .array(
        z.object({
          atMs: z.number().describe('milliseconds since 1970'),
          latency,
          copyBytesPerSecond: z.number().nullable().describe('of a running copy or comparison'),
        }),
      )
      .describe('the oldest first'),
    problem: z.string().nullable().describe('why the last measurement failed'),
  })
  .meta({ id: 'ReplicaHistory' });
