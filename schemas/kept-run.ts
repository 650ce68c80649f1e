/**
 * A run as the control store keeps it for a later workflow (OPS-16). Its pause, stop and
 * abandon are in the audit log. Any worker of the namespace can write this, so it is trusted no
 * more than a workflow's input. A later release may add fields, and must accept their absence.
 */
import { z } from 'zod';

import { lossNames } from '../core/migration/losses.ts';
import { standingNames } from '../core/migration/overrides.ts';
import { clusterRolloutSchema } from './cluster-rollout.ts';
import { memberSizeSchema } from './http/rollout.ts';
import { effectSchema } from './http/summary.ts';
import { safeguardsSchema } from './migration.ts';
import { accountsSchema } from './situation.ts';

const decision = z.object({ by: z.string(), reason: z.string() });

const termFields = {
  /** The signed orders that the run carried. */
  signed: z.record(z.string(), z.string()).exactOptional(),
  site: z.object({
    allow: z.array(z.enum(standingNames)).readonly(),
    warnsOnly: z.literal(true).exactOptional(),
    budgetsSpace: z.literal(true).exactOptional(),
    safeguards: safeguardsSchema.exactOptional(),
  }),
};

const commonFields = {
  ...termFields,
  bytesPerSecond: z.number().nullable(),
  /** An unfinished rollback of everything. */
  rollback: decision.nullable(),
};

/** What neither a member's record nor a new workflow of its migration tells the rollout. */
const keptMemberSchema = z.object({
  size: memberSizeSchema.nullable(),
  /** The migration that the other fields are about. */
  migrationId: z.string().nullable(),
  /** Its position among the cutovers. */
  movedAs: z.number().nullable(),
  effect: effectSchema.exactOptional(),
  /** A finalize that was requested, or that has passed the check of all members. */
  final: z
    .object({ by: z.string(), isSent: z.boolean(), isOfWave: z.literal(true).exactOptional() })
    .exactOptional(),
  /** It has rolled back without the rollout's order, and waits for an operator. */
  failure: z.object({ reason: z.string(), isHandled: z.boolean() }).exactOptional(),
});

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
  /** Before 0.13.0, this was stored instead of the accounts. */
  hasAbandon: z.boolean(),
  /** Who has approved the cutovers of these members. */
  approvedBy: z.string().nullable(),
  skipped: z.array(z.object({ member: z.string(), givenUp: decision.nullable() })),
  members: z.record(z.string(), keptMemberSchema).exactOptional(),
  /** `unhealthy-node` was allowed for the next finalize. */
  mayBeUnhealthy: z.boolean().exactOptional(),
  /** It has been paused, so a member's machine may still have that pause. */
  wasHeld: z.boolean().exactOptional(),
  /** The rollbacks of single members that are unfinished, or that no resume has undone. */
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
  approvedWaves: z.number().exactOptional(),
  /** The clusters that an operator has asked to finalize, and those that wait to be retried. */
  finalizing: z.array(z.string()).exactOptional(),
  retried: z.array(z.string()).exactOptional(),
  /** The last resume, while it has not reached every cluster. */
  resume: z.object({ liftsAll: z.boolean(), atMs: z.number() }).exactOptional(),
  /** The longest downtime of a member; null if there was none. Absent if it is unknown. */
  downtimeMs: z.number().nullable().exactOptional(),
  /** A cluster has migrated members, and they have soaked. */
  hasSoaked: z.boolean().exactOptional(),
});

/** Its input, its phase and the decisions that have reached its machine are in the record there. */
const keptMigrationSchema = z.object({
  kind: z.literal('migration'),
  inputDigest: z.string(),
  ...termFields,
  /** Absent unless it differs from the policy's. */
  bytesPerSecond: z.number().nullable().exactOptional(),
  progress: z.object({
    /** The record that the other fields are about. `step` counts only for an acceptance. */
    record: z.object({ generation: z.number(), lease: z.number(), step: z.number() }),
    soak: z
      .object({ startedMs: z.number(), watchedMs: z.number(), unwatchedMs: z.number() })
      .exactOptional(),
    approval: z
      .object({ by: z.string(), digest: z.string(), generation: z.number(), untilMs: z.number() })
      .exactOptional(),
    rollback: decision.exactOptional(),
    forward: decision.exactOptional(),
    complete: decision.exactOptional(),
    acceptance: decision.extend({ loss: z.enum(lossNames) }).exactOptional(),
    mayBeUnhealthy: z.boolean().exactOptional(),
  }),
});

export const keptRunSchema = z.discriminatedUnion('kind', [
  keptClusterSchema,
  keptFleetSchema,
  keptMigrationSchema,
]);

export type KeptCluster = z.infer<typeof keptClusterSchema>;
export type KeptFleet = z.infer<typeof keptFleetSchema>;
export type KeptMember = z.infer<typeof keptMemberSchema>;
export type KeptMigration = z.infer<typeof keptMigrationSchema>;
export type KeptProgress = KeptMigration['progress'];
export type KeptRun = KeptCluster | KeptFleet | KeptMigration;
