/**
 * The part of a checkpoint that the control store keeps too, for the workflow of a resume (OPS-16).
 * Any worker of the namespace can write this part, so it is trusted no more than a workflow's
 * input. An absent field means that there is nothing of its kind.
 */
import { z } from 'zod';

import { lossNames } from '../../core/migration/losses.ts';
import { standingNames } from '../../core/migration/overrides.ts';
import { isPhase, type Phase } from '../../core/phases.ts';
import { clusterRolloutSchema } from '../cluster-rollout.ts';
import { authoredSchema } from '../decision.ts';
import { gateProgressSchema, migrationGatesSchema } from '../gates.ts';
import { waitingSchema } from '../http/migration.ts';
import { memberSizeSchema } from '../http/rollout.ts';
import { effectSchema } from '../http/summary.ts';
import { safeguardsSchema } from '../migration.ts';

const decision = z.object({ by: z.string(), reason: z.string() });

/** The ids of the holds that a rollback does not wait for, because it was requested under them. */
const passes = z.array(z.string()).readonly().exactOptional();

const termFields = {
  /** The version of the checkpoint's format. */
  checkpoint: z.literal(1),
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
  /** By member or cluster, the failures that wait for an operator. */
  failed: z.record(z.string(), z.string()).exactOptional(),
};

/**
 * The facts about a member that a rollout can learn neither from the member's record nor from a new
 * workflow of its migration.
 */
const keptMemberSchema = z.object({
  size: memberSizeSchema.nullable(),
  /** The migration that the other fields are about. */
  migrationId: z.string().nullable(),
  /** The member's position among the cutovers. */
  movedAs: z.number().nullable(),
  effect: effectSchema.exactOptional(),
  /** What the member's stop has cost the cluster. */
  noWrites: z.enum(['quorum', 'election']).exactOptional(),
  /** A finalize that was requested, or that has passed the check of all members. */
  final: z
    .object({ by: z.string(), isSent: z.boolean(), isOfWave: z.literal(true).exactOptional() })
    .exactOptional(),
  /** The member has rolled back without the rollout's order, and waits for an operator. */
  failure: z.object({ reason: z.string(), isHandled: z.boolean() }).exactOptional(),
});

export const keptClusterSchema = z.object({
  kind: z.literal('cluster'),
  ...commonFields,
  /** The rollout's input, with the present members. */
  input: clusterRolloutSchema,
  /**
   * The pinned configuration with which the fleet started this rollout; null if the rollout was
   * started directly.
   */
  snapshot: z.string().nullable(),
  /** The workflow id of the fleet that the rollout reported to. */
  coordinator: z.string().nullable(),
  deadlineAtMs: z.number().nullable(),
  /** The machines' records do not contradict the input. */
  isVerified: z.boolean(),
  /** The rollout's members differ from those in its fleet's pinned configuration. */
  isAmended: z.boolean(),
  /** An operator has throttled the cluster itself, and not its fleet. */
  isThrottledAlone: z.boolean(),
  /** The cluster has a slot in its fleet, or has failed while a member may be out of service. */
  isMoving: z.boolean(),
  /** An unfinished rollback of all members. */
  rollback: decision.extend({ passes }).nullable(),
  /** Releases 0.13.0 to 0.16.0 stored the members' abandons here. */
  accounts: z
    .array(
      z.object({
        subject: z.string(),
        abandon: authoredSchema.optional(),
      }),
    )
    .exactOptional(),
  /** By member and migration, the downtime of the attempts that were rolled back. */
  downtimes: z.record(z.string(), z.record(z.string(), z.number())).exactOptional(),
  /** Release 0.12.0 stored this flag instead of `accounts`. */
  hasAbandon: z.boolean().exactOptional(),
  /** Who has approved the cutovers of these members. */
  approvedBy: z.string().nullable(),
  skipped: z.array(z.object({ member: z.string(), givenUp: decision.nullable() })),
  members: z.record(z.string(), keptMemberSchema).exactOptional(),
  /** `unhealthy-node` was allowed for the next finalize. */
  mayBeUnhealthy: z.boolean().exactOptional(),
  /** The wait after the cluster's members have failed their checks. */
  preflight: z.object({ reason: z.string(), remedy: z.string() }).exactOptional(),
  /** The last leadership transfer, and how often that leader has stepped down. */
  transfer: z
    .object({
      atMs: z.number(),
      from: z.string(),
      problem: z.string().nullable(),
      round: z.object({
        isRollback: z.boolean(),
        requests: z.number(),
        stepDowns: z.number(),
        term: z.string(),
        isHeld: z.boolean().exactOptional(),
      }),
    })
    .exactOptional(),
  /**
   * In a run from before 0.17.0, the member that was elected again after each of its step-downs.
   */
  heldLeader: z.string().exactOptional(),
  gateProgress: gateProgressSchema.exactOptional(),
  /** How many migrations were begun again after a rescue. */
  rescueRetries: z.number().exactOptional(),
  /** The rollbacks of single members that are unfinished, or that no resume has undone. */
  rollbacks: z.array(
    decision.extend({
      member: z.string(),
      migrationId: z.string(),
      next: z.enum(['again', 'out', 'skip']),
      passes,
    }),
  ),
});

/** What the store keeps of a fleet's rollout. The rollout's input is the pinned configuration. */
export const keptFleetSchema = z.object({
  kind: z.literal('fleet'),
  ...commonFields,
  isLimitRemoved: z.boolean(),
  /** Releases up to 0.16.0 have stored the fleet's rollback here. */
  rollback: decision.nullable().exactOptional(),
  /** The clusters that were skipped before they began. */
  skipped: z.array(z.string()).readonly(),
  /** The number of waves that have begun, and so have used their approvals. */
  begunWaves: z.number(),
  /** The clusters that have been ordered to roll back. */
  rollingBack: z.array(z.string()),
  approvedWaves: z.number().exactOptional(),
  /** By the number of a wave, who has approved it. */
  approvers: z.record(z.string(), z.string()).exactOptional(),
  /** The clusters that an operator has asked to finalize, and those that wait to be retried. */
  finalizing: z.array(z.string()).exactOptional(),
  retried: z.array(z.string()).exactOptional(),
  /** The longest downtime of a member; null if there was none. Absent if it is unknown. */
  downtimeMs: z.number().nullable().exactOptional(),
  /** A cluster has migrated members, and they have soaked. */
  hasSoaked: z.boolean().exactOptional(),
});

/**
 * A decision about a migration. `isOrdered` marks an order of the rollout, which stores that order.
 */
const request = decision.extend({ isOrdered: z.literal(true).exactOptional() });

export const phaseNameSchema = z.custom<Phase>((name) => typeof name === 'string' && isPhase(name));

export const failureSchema = z.object({
  kind: waitingSchema.shape.kind,
  reason: z.string(),
  remedy: z.string(),
  code: z.string().exactOptional(),
});

/** A failed start that is repeated (AVAIL-3). */
export const restartSchema = z.object({
  /** The fingerprint of the node's files at the end of the last attempt. */
  files: z.string(),
  /** Somebody may have touched the node, so the node is only watched from now on. */
  isGivenUp: z.literal(true).exactOptional(),
  /** Since when the node has been silent while its agent cannot rule out a running process. */
  inDoubtSinceMs: z.number().exactOptional(),
  pauseMs: z.number(),
  atMs: z.number(),
});

export const progressSchema = z.object({
  /** The record that the other fields are about. `step` counts only for an acceptance. */
  record: z.object({ generation: z.number(), lease: z.number(), step: z.number() }).exactOptional(),
  soak: z
    .object({ startedMs: z.number(), watchedMs: z.number(), unwatchedMs: z.number() })
    .exactOptional(),
  approval: z
    .object({
      by: z.string(),
      digest: z.string(),
      generation: z.number(),
      untilMs: z.number(),
      checkedUntilMs: z.number().exactOptional(),
    })
    .exactOptional(),
  rollback: request.exactOptional(),
  forward: decision.exactOptional(),
  complete: request.exactOptional(),
  acceptance: decision.extend({ loss: z.enum(lossNames) }).exactOptional(),
  mayBeUnhealthy: z.boolean().exactOptional(),
  /** The workflow was cancelled after the cutover. */
  isCancelled: z.literal(true).exactOptional(),
  /** The failed step that waits for an operator. */
  failure: z
    .object({
      phase: phaseNameSchema,
      problem: failureSchema,
      choices: z.array(z.enum(lossNames)).readonly(),
      restart: restartSchema.exactOptional(),
    })
    .exactOptional(),
});

/**
 * What the store keeps of a migration. The phase, and the decisions that have reached the machine,
 * are in the machine's record.
 */
export const keptMigrationSchema = z.object({
  kind: z.literal('migration'),
  inputDigest: z.string(),
  ...termFields,
  /** Absent unless the migration was throttled. */
  bytesPerSecond: z.number().nullable().exactOptional(),
  /**
   * The gates of a single migration. They are not part of the input, because the input is stored in
   * the record.
   */
  gateNames: migrationGatesSchema.exactOptional(),
  gateProgress: gateProgressSchema.exactOptional(),
  progress: progressSchema,
});

/** A row from before 0.17.0 has the fields of version 1, but no version number. */
export const keptRunSchema = z
  .looseObject({ checkpoint: z.unknown().default(1) })
  .pipe(z.discriminatedUnion('kind', [keptClusterSchema, keptFleetSchema, keptMigrationSchema]));

export type KeptCluster = z.infer<typeof keptClusterSchema>;
export type KeptFleet = z.infer<typeof keptFleetSchema>;
export type KeptMember = z.infer<typeof keptMemberSchema>;
export type KeptMigration = z.infer<typeof keptMigrationSchema>;
export type KeptProgress = KeptMigration['progress'];
export type Restart = z.infer<typeof restartSchema>;
export type KeptRun = KeptCluster | KeptFleet | KeptMigration;
