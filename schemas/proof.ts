/**
 * A proof: the digests of two instances, read back at one cut of one generation, found equal
 * (EQ-3). A file in the replica's `proofs/`; the binding record names it by file name and digest.
 */
import { z } from 'zod';

import { instanceUrisSchema } from './migration.ts';

const indexText = z.string().regex(/^-?\d{1,19}$/);
const digestText = z.string().regex(/^[0-9a-f]{64}$/);

const provenSideSchema = z.strictObject({ uris: instanceUrisSchema, digest: digestText });

export const proofSchema = z.strictObject({
  /** 2 adds `digestVersion`, 3 `vaultDb`. Older releases refuse them, so the lowest is written. */
  format: z.enum(['quorumshift-proof/1', 'quorumshift-proof/2', 'quorumshift-proof/3']),
  /** 2: the digests cover unlisted or absent snapshot files. Absent: 1, which covers neither. */
  digestVersion: z.literal(2).exactOptional(),
  migrationId: z.string().min(1),
  generation: z.number().int().min(0),
  cut: z.strictObject({ firstIndex: indexText, lastIndex: indexText, term: indexText }),
  source: provenSideSchema,
  target: provenSideSchema,
  /** Digests of the parts, the same on both sides. */
  parts: z.strictObject({ log: digestText, meta: digestText, snapshot: digestText }),
  /** Every bucket, sequence, key and value of a `vault.db`, the same before and after (CUT-17). */
  vaultDb: z
    .strictObject({
      path: z.string(),
      digest: digestText,
      buckets: z.number().int(),
      keys: z.number().int(),
    })
    .exactOptional(),
  /** ISO 8601, UTC. */
  createdAt: z.string().min(1),
  /**
   * The start of the full read of both sides that the proof is based on. Later changes were read
   * again. If absent, both sides were read in full for this proof.
   */
  readSince: z.string().min(1).exactOptional(),
});

/**
 * The file name of a proof or report, as `validate` generates it. It cannot lead to another
 * directory.
 */
export const proofFileNameSchema = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,120}\.json$/, 'must be the name of a proof or a report');

export type Proof = z.infer<typeof proofSchema>;
