/**
 * A rollout as the control store keeps it for a later workflow (OPS-16). Its pause, stop and
 * abandon are in the audit log. Any worker of the namespace can write this, so it is trusted no
 * more than a workflow's input. A later release may add fields, and must accept their absence.
 */
import { z } from 'zod';

import { standingNames } from '../core/migration/overrides.ts';
import { clusterRolloutSchema } from './cluster-rollout.ts';
import { accountsSchema } from './situation.ts';

const decision = z.object({ by: z.string(), reason: z.string() });

const commonFields = {
  /** The signed orders that the run carried. */
  signed: z.record(z.string(), z.string()).exactOptional(),
  site: z.object({
    allow: z.array(z.enum(standingNames)).readonly(),
    warnsOnly: z.literal(true).exactOptional(),
    budgetsSpace: z.literal(true).exactOptional(),
  }),
  bytesPerSecond: z.number().nullable(),
  /** An unfinished rollback of everything. */
  rollback: decision.nullable(),
};

const keptClusterSchema = z.object({
  kind: z.literal('cluster'),
  ...commonFields,
  /** With the present members. */
  input: clusterRolloutSchema,
  /** The pinned configuration that its fleet started it with; null if it was started directly. */
  snapshot: z.string().nullable(),
  /** The workflow id of the fleet that it reported to. */
  coordinator: z.string().nullable(),
  deadlineAtMs: z.number().nullable(),
  /** The machines' records do not contradict the input. */
  isVerified: z.boolean(),
  /** Its members are not those of its fleet's pinned configuration. */
  isAmended: z.boolean(),
  /** An operator has throttled the cluster itself, and not its fleet. */
  isThrottledAlone: z.boolean(),
  /** It has a slot in its fleet, or has failed while a member may be out of service. */
  isMoving: z.boolean(),
  /** The operators' pauses and abandons of the rollout and its members. Absent before 0.13.0. */
  accounts: accountsSchema.exactOptional(),
  /** By member and migration, the downtime of the attempts that were rolled back. */
  downtimes: z.record(z.string(), z.record(z.string(), z.number())).exactOptional(),
  /** For releases before 0.13.0: one of the accounts has an abandon. */
  hasAbandon: z.boolean(),
  /** Who gave the approval, once a member has been stopped under it. */
  approvedBy: z.string().nullable(),
  skipped: z.array(z.object({ member: z.string(), givenUp: decision.nullable() })),
  /** The unfinished rollbacks of single members. */
  rollbacks: z.array(
    decision.extend({
      member: z.string(),
      migrationId: z.string(),
      next: z.enum(['again', 'out', 'skip']),
    }),
  ),
});

/** Its input is the pinned configuration. */
const keptFleetSchema = z.object({
  kind: z.literal('fleet'),
  ...commonFields,
  isLimitRemoved: z.boolean(),
  /** The clusters that were skipped before they began. */
  skipped: z.array(z.string()).readonly(),
  /** The number of waves that have begun, and so have used their approvals. */
  begunWaves: z.number(),
  /** The clusters that have been ordered to roll back. */
  rollingBack: z.array(z.string()),
});

export const keptRunSchema = z.discriminatedUnion('kind', [keptClusterSchema, keptFleetSchema]);

export type KeptCluster = z.infer<typeof keptClusterSchema>;
export type KeptFleet = z.infer<typeof keptFleetSchema>;
export type KeptRun = KeptCluster | KeptFleet;
