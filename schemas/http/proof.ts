/** Proofs, and reports of comparisons that found a difference, as the HTTP API shows them. */
import { z } from 'zod';

import { equivalenceReportSchema } from '../equivalence-report.ts';
import { replicaNameSchema } from '../migration.ts';
import { proofFileNameSchema, proofSchema } from '../proof.ts';
import { cursorSchema } from './paging.ts';

export const proofFilterSchema = z.strictObject({
  limit: z.coerce.number().int().min(1).max(30).default(30).describe('maximum number of results'),
  cursor: cursorSchema,
});

export const proofParamsSchema = z.strictObject({
  ...replicaNameSchema.shape,
  file: proofFileNameSchema,
});

export const proofPageSchema = z
  .object({
    /** The replica's machine, which keeps the files. */
    host: z.string(),
    items: z.array(
      z.object({
        file: z.string(),
        kind: z.enum(['proof', 'report']),
        bytes: z.number().int(),
        digest: z
          .string()
          .nullable()
          .describe(
            'the proof’s digest, as used for approval; null for a report or a damaged file',
          ),
        createdAt: z.string().nullable(),
      }),
    ),
    /** Null at the end. */
    next: z.string().nullable(),
  })
  .meta({ id: 'ProofPage' });

/** The proof's file as stored on the machine. `quorumshift verify --proof` accepts it. */
export const proofAnswerSchema = z.union([
  proofSchema.meta({ id: 'Proof' }),
  equivalenceReportSchema.meta({ id: 'EquivalenceReport' }),
]);
