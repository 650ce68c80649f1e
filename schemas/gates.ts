/** The gates that a policy names, and what a run keeps and shows of their answers. */
import { z } from 'zod';

import { gateMoments, gateVerdicts } from '../core/gates/gates.ts';
import { nameSchema } from './names.ts';

const names = (description: string) =>
  z
    .array(nameSchema)
    .max(10)
    .refine((all) => new Set(all).size === all.length, 'names a gate twice')
    .describe(description)
    .exactOptional();

export const migrationGatesSchema = z.strictObject({
  beforeMember: names('must pass before each stop or live cutover'),
  soak: names('are asked at each probe interval of the soak'),
  beforeFinalize: names('must pass before finalize'),
});

export const rolloutGatesSchema = z.strictObject({
  beforeCluster: names('must pass once, before the first member of a cluster'),
  ...migrationGatesSchema.shape,
});

export const gateRecordSchema = z.object({
  gate: z.string(),
  moment: z.enum(gateMoments),
  answer: z.enum(gateVerdicts),
  value: z.number().nullable().describe('of a query'),
  reason: z.string().describe('why it is no pass'),
  atMs: z.number().describe('milliseconds since 1970'),
  passes: z.number(),
  fails: z.number(),
  unknowns: z.number(),
  failsInRow: z.number(),
});

export const gateFields = {
  passedGates: z
    .array(z.object({ gate: z.string(), by: z.string(), reason: z.string() }))
    .readonly()
    .describe('the gates that a person has let the run pass')
    .exactOptional(),
  gates: z
    .array(gateRecordSchema)
    .readonly()
    .describe('the last answer of each gate at each moment')
    .exactOptional(),
};

/** The last time that the gates of a moment were asked. */
const roundSchema = z.object({
  moment: z.enum(gateMoments),
  /** The migrations that the round was about. A round counts for no other migration. */
  occasion: z.string(),
  /**
   * When this round ended, and when the first round ended in the present series of rounds that have
   * not passed.
   */
  atMs: z.number(),
  sinceMs: z.number(),
  /** The gate that has not passed; null if all have. */
  blocker: z.string().nullable(),
});

export const gateProgressSchema = z.object({
  answers: z.array(gateRecordSchema).readonly(),
  rounds: z.array(roundSchema).readonly(),
  /** How much time of the present soak has gone by with passing gates. */
  soakedMs: z.number(),
});

export type MigrationGates = z.infer<typeof migrationGatesSchema>;
export type GateRound = z.infer<typeof roundSchema>;
export type GateProgress = z.infer<typeof gateProgressSchema>;
