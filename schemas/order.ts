/**
 * What an operator or the API signs. The text of a signed order is its signature
 * (control/signing/signatures.ts), a space, and the order as JSON. The schemas are strict, because
 * a field that an agent does not know may be a restriction.
 */
import { z } from 'zod';

const issued = {
  by: z.string(),
  /** Unix time on the signer's clock. */
  atMs: z.number(),
};

/** Starts one migration. The digest covers its id, machine, replica, URIs and policy. */
const migrationOrderSchema = z.strictObject({
  ...issued,
  kind: z.literal('migration'),
  inputDigest: z.string(),
  /** A gate of the soak may roll the migration back. The digest does not cover gates. */
  hasSoakGate: z.literal(true).exactOptional(),
});

/** Starts the migrations of a rollout's members. */
const rolloutOrderSchema = z.strictObject({
  ...issued,
  kind: z.literal('rollout'),
  /** Null for the rollout of one cluster. */
  fleet: z.string().nullable(),
  /** Null for a schedule, whose runs have ids of their own. */
  rolloutId: z.string().nullable(),
  clusters: z.int(),
  /** Covers each cluster's members and policy (control/signing/membership.ts). */
  root: z.string(),
});

const decisionOrderSchema = z.strictObject({
  ...issued,
  kind: z.enum(['approve', 'finalize', 'rollback', 'cancel-rollback', 'accept', 'resume', 'allow']),
  /** `replica/<cluster>/<member>`, `cluster/<name>` or `fleet/<name>`. */
  subject: z.string(),
  /** The id of the subject's migration or rollout. */
  id: z.string(),
  /** Set if a cluster's rollback is for this member only. */
  member: z.string().exactOptional(),
  /** For a replica's approval, the proof that is approved. */
  proof: z.strictObject({ digest: z.string(), generation: z.int() }).exactOptional(),
  /** For a fleet's approval, the last wave that is approved, counted from 0. */
  wave: z.int().exactOptional(),
  /** The loss that is accepted. */
  loss: z.string().exactOptional(),
  /** The override that is allowed. */
  override: z.string().exactOptional(),
});

export const orderSchema = z.union([migrationOrderSchema, rolloutOrderSchema, decisionOrderSchema]);

export type Order = z.infer<typeof orderSchema>;
export type RolloutOrder = z.infer<typeof rolloutOrderSchema>;
export type DecisionOrder = z.infer<typeof decisionOrderSchema>;
