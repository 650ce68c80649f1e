/** Rollouts of clusters and fleets, as the HTTP API takes and shows them. */
import { z } from 'zod';

import { phaseNames } from '../../core/phases.ts';
import { clusterRolloutSchema } from '../cluster-rollout.ts';
import { gateFields } from '../gates.ts';
import { migrationModeSchema } from '../migration.ts';
import { nameSchema } from '../names.ts';
import { requestPolicySchema } from '../policy-file.ts';
import { rolloutPolicySchema } from '../rollout-policy.ts';
import { accountsSchema } from '../situation.ts';
import { freezeFields } from './freeze.ts';
import {
  findingSchema,
  inTheWayField,
  listedFields,
  migrationSchema,
  proofNameSchema,
  reportFields,
  runFields,
  runFilterFields,
  waitingFields,
  waitingKinds,
  waitingSchema,
} from './migration.ts';
import { operationOf, reasonSchema } from './operation.ts';
import { pageOf } from './paging.ts';
import {
  clusterSummarySchema,
  effectSchema,
  fleetSummarySchema,
  holdSchema,
  spaceSchema,
  tallySchema,
} from './summary.ts';

const count = z.number().int();
const rolloutId = clusterRolloutSchema.shape.rolloutId;

export const clusterParamsSchema = z.strictObject({ cluster: nameSchema });
export const fleetParamsSchema = z.strictObject({ fleet: nameSchema });
export const rolloutFilterSchema = z.strictObject(runFilterFields);

export const startClusterSchema = z
  .strictObject({
    /** A cluster of the current inventory. */
    cluster: nameSchema,
    /** The rollout's id. By default, derived from the operation id. */
    rolloutId: rolloutId.exactOptional(),
    policy: requestPolicySchema,
    reason: reasonSchema.exactOptional(),
  })
  .meta({ id: 'StartCluster' });

/** Selects clusters of the current inventory; by default all of them. */
export const selectionSchema = z.strictObject({
  /** The clusters to migrate, in this order. */
  clusters: z.array(nameSchema).min(1).max(10_000).exactOptional(),
  /** Only clusters that have all of these labels. */
  labels: z.record(nameSchema, z.string().max(256)).exactOptional(),
});

/**
 * The selection in a request. A template whose labels come out empty must not select everything.
 */
export const requestSelectionSchema = selectionSchema.extend({
  labels: selectionSchema.shape.labels
    .unwrap()
    .refine(
      (labels) => Object.keys(labels).length > 0,
      'must not be empty: name a label, or remove "labels" to select every cluster',
    )
    .meta({ minProperties: 1 })
    .exactOptional(),
});

export const startFleetSchema = z
  .strictObject({
    fleet: nameSchema,
    /** The rollout's id. By default, derived from the operation id. */
    rolloutId: rolloutId.exactOptional(),
    policy: requestPolicySchema,
    selection: requestSelectionSchema.prefault({}),
    reason: reasonSchema.exactOptional(),
  })
  .meta({ id: 'StartFleet' });

const departedSchema = z
  .array(z.string())
  .describe('the members that have left the Raft configuration or were rebuilt; absent if none')
  .exactOptional();

export const skipMemberSchema = z.strictObject({
  departed: z
    .boolean()
    .describe(
      'give up a member that has left the Raft configuration or was rebuilt, and keep its copies',
    )
    .exactOptional(),
  member: nameSchema,
  reason: reasonSchema.exactOptional(),
});
export const skipClusterSchema = z.strictObject({
  cluster: nameSchema,
  reason: reasonSchema.exactOptional(),
});
export const finalizeSomeSchema = z.strictObject({
  only: z
    .array(nameSchema)
    .min(1)
    .max(1000)
    .describe('the members or clusters that were confirmed; no other one is finalized')
    .exactOptional(),
  reason: reasonSchema.exactOptional(),
});
export const approveWaveSchema = z.strictObject({
  wave: z
    .string()
    .min(1)
    .max(64)
    .describe('the name of the wave that was confirmed; the request is refused if another waits')
    .exactOptional(),
  reason: reasonSchema.exactOptional(),
});
export const rollbackClusterSchema = z.strictObject({
  /** The member to roll back. If null, all members that have moved, the newest first. */
  member: nameSchema.nullable().default(null),
  reason: reasonSchema,
});

/* Answers. */

const refusalSchema = z
  .object({
    kind: z.enum([
      'unreachable',
      'unhealthy',
      'no-leader',
      'lagging',
      'change-pending',
      'no-quorum',
      'at-risk',
      'not-as-declared',
    ]),
    member: z.string().nullable(),
    reason: z.string(),
  })
  .meta({ id: 'Refusal', description: 'why the group cannot safely lose a member now' });

export const memberSizeSchema = z.object({
  mode: migrationModeSchema,
  entries: z.string(),
  bytes: count,
  space: spaceSchema.exactOptional(),
});

/** The report that a replica's migration sends to the rollout that coordinates it. */
const memberReportSchema = z.object({
  member: z.string(),
  migrationId: z.string(),
  /**
   * The report's number. It is raised with each report of the migration, over all its runs,
   * terminated ones included.
   */
  seq: count,
  phase: z.enum(phaseNames).nullable(),
  rollingBack: z.boolean(),
  waiting: waitingSchema.nullable(),
  /** The proof that a cutover would rely on. */
  proof: proofNameSchema.nullable(),
  /** The problem that the last probe or comparison found, or null. Absent in older reports. */
  soakProblem: z.string().nullable().exactOptional(),
  /** Set if `soakProblem` is a sealed server. */
  isSealed: z.boolean().exactOptional(),
  /**
   * Set while the member's disk is low in the soak. `mayTrim`: "trim-source" can still free space.
   */
  lowSpace: z.object({ reason: z.string(), mayTrim: z.boolean() }).exactOptional(),
  outcome: z.enum(['finalized', 'rolled-back', 'abandoned', 'superseded']).nullable(),
  reason: z.string().nullable(),
  failed: z.boolean().exactOptional(),
  effect: effectSchema.exactOptional(),
});

const rolloutWaitingSchema = z
  .object({
    kind: z.enum([
      ...waitingKinds,
      'health',
      'window',
      'wave-approval',
      'slot',
      'member',
      'budget',
      'stopped',
    ]),
    ...waitingFields,
  })
  .meta({ id: 'RolloutWaiting' });

const attentionSchema = z
  .object({ ...rolloutWaitingSchema.shape, next: z.string().describe('the command to begin with') })
  .meta({ id: 'Attention', description: 'what a cluster needs a person for' });

export const rolloutOutcome = z.enum(['finalized', 'rolled-back', 'partly', 'abandoned']);

const clusterStage = z.enum([
  'preflight',
  'moving',
  'soaking',
  'failed',
  'rolling-back',
  'finalizing',
  'ended',
]);

export const memberStatusSchema = z
  .object({
    member: z.string(),
    host: z.string(),
    stage: z.enum([
      'pending',
      'moving',
      'soaking',
      'finalized',
      'rolled-back',
      'skipped',
      'failed',
    ]),
    step: z.enum(['storage', 'binary']),
    migrationId: z.string().nullable(),
    report: memberReportSchema.nullable(),
    size: memberSizeSchema.nullable(),
    reason: z.string().nullable(),
    movedAs: count.describe('its position among the cutovers').exactOptional(),
    /** The state at the last check of the group in its current phase; null before that check. */
    standing: z
      .object({
        role: z.enum(['leader', 'follower', 'learner', 'candidate', 'unknown', 'unreachable']),
        lag: z
          .string()
          .nullable()
          .describe('number of committed entries that the member is behind'),
        atMs: z.number().exactOptional().describe('when it was checked: milliseconds since 1970'),
      })
      .nullable()
      .exactOptional(),
  })
  .meta({ id: 'MemberStatus' });

const clusterStatusSchema = z
  .object({
    rollout: clusterRolloutSchema,
    stage: clusterStage,
    members: z.array(memberStatusSchema),
    order: z.array(z.string()),
    waiting: rolloutWaitingSchema.nullable(),
    refusals: z.array(refusalSchema),
    paused: z.boolean(),
    heldBy: holdSchema.exactOptional(),
    accounts: accountsSchema.exactOptional(),
    /** The current throttle. */
    bytesPerSecond: z.number().nullable().exactOptional(),
    actions: z.array(z.string()),
    outcome: rolloutOutcome.nullable(),
    effect: effectSchema.exactOptional(),
    ...gateFields,
    departed: departedSchema,
    attention: attentionSchema.exactOptional(),
    finalizeRefusal: z
      .object({ reason: z.string(), remedy: z.string(), code: z.string(), atMs: z.number() })
      .describe('why the last finalize has finalized no member')
      .exactOptional(),
  })
  .meta({ id: 'ClusterStatus' });

const clusterRunFields = {
  cluster: z.string(),
  rolloutId: z.string().nullable(),
  ...runFields,
};

export const clusterSchema = z
  .object({
    ...clusterRunFields,
    ...reportFields,
    summary: clusterSummarySchema,
    status: clusterStatusSchema.nullable(),
    /** The members' open migrations, as they report themselves. */
    migrations: z.array(migrationSchema),
    failure: z.string().nullable(),
  })
  .meta({ id: 'ClusterRollout' });

export const clusterPageSchema = pageOf(z.object({ ...clusterRunFields, ...listedFields })).meta({
  id: 'ClusterPage',
});

const startedFields = { rolloutId: z.string(), workflowId: z.string(), fresh: z.boolean() };

const clusterPlanSchema = z
  .object({
    order: z.array(z.string()),
    refusals: z.array(refusalSchema),
    members: z.array(
      z.object({
        member: z.string(),
        host: z.string(),
        findings: z.array(findingSchema),
        size: memberSizeSchema.nullable(),
        problem: z.string().nullable(),
        skipped: z.string().exactOptional().describe('why it is not worth a compaction'),
      }),
    ),
    warnings: z.array(z.object({ member: z.string(), reason: z.string() })).exactOptional(),
    inTheWay: inTheWayField,
    ...freezeFields,
  })
  .meta({ id: 'ClusterPlan' });

export const startClusterOperationSchema = operationOf(
  'StartClusterOperation',
  z.union([
    z.object({
      cluster: z.string(),
      ...startedFields,
      amended: z
        .boolean()
        .exactOptional()
        .describe('the running rollout has taken the current members'),
    }),
    clusterPlanSchema,
  ]),
);

const fleetRunFields = { fleet: z.string(), rolloutId: z.string().nullable(), ...runFields };

export const fleetStatusSchema = z
  .object({
    fleet: z.string(),
    rolloutId: z.string(),
    snapshot: z.string(),
    policy: rolloutPolicySchema,
    stage: z.enum(['running', 'stopped', 'budget-spent', 'finalizing', 'rolling-back', 'ended']),
    wave: count,
    waves: z.array(
      z.object({
        name: z.string(),
        upTo: count,
        state: z.enum(['pending', 'running', 'soaking', 'approval', 'done', 'failed']),
        /**
         * The number of the wave's clusters in each state. Absent if an earlier release began the
         * wave.
         */
        counts: tallySchema.exactOptional(),
      }),
    ),
    counts: z.object({
      total: count,
      /** The number of clusters that have begun, including those that were skipped before that. */
      begun: count,
      moving: count,
      soaking: count,
      finalized: count,
      rolledBack: count,
      failed: count,
      skipped: count,
    }),
    clusters: z.array(
      z.object({
        cluster: z.string(),
        rolloutId: z.string(),
        seq: count,
        stage: clusterStage,
        waiting: rolloutWaitingSchema.nullable(),
        moved: count,
        total: count,
        outcome: rolloutOutcome.nullable(),
        reason: z.string().nullable(),
        /** The cluster, or a member in progress, is paused until it is resumed. */
        paused: z.boolean().exactOptional(),
        /** The cluster's wave, counted from 0. */
        wave: count.exactOptional(),
        rolledBackBy: z
          .string()
          .describe('who has rolled it back; only a resume that names it migrates it again')
          .exactOptional(),
        /** The cluster cannot begin and has touched no member, so it may be skipped. */
        isBlocked: z.literal(true).exactOptional(),
        departed: departedSchema,
        attention: attentionSchema.exactOptional(),
      }),
    ),
    skippedClusters: z
      .array(z.object({ cluster: z.string(), wave: count, reason: z.string().nullable() }))
      .exactOptional()
      .describe('the first 50 clusters that were skipped'),
    waiting: rolloutWaitingSchema.nullable(),
    startedMs: z.number(),
    paused: z.boolean(),
    heldBy: holdSchema.exactOptional(),
    accounts: accountsSchema.exactOptional(),
    bytesPerSecond: z.number().nullable(),
    passedGates: gateFields.passedGates,
    /** Present if an operator has removed the limit, so that the policy's does not apply. */
    isLimitRemoved: z.boolean().exactOptional(),
    actions: z.array(z.string()),
    outcome: rolloutOutcome.nullable(),
    /** The effect of the clusters that have ended since the rollout was last started. */
    effect: effectSchema.exactOptional(),
  })
  .meta({ id: 'FleetStatus' });

export const fleetSchema = z
  .object({
    ...fleetRunFields,
    ...reportFields,
    summary: fleetSummarySchema,
    status: fleetStatusSchema.nullable(),
    failure: z.string().nullable(),
  })
  .meta({ id: 'FleetRollout' });

export const fleetPageSchema = pageOf(z.object({ ...fleetRunFields, ...listedFields })).meta({
  id: 'FleetPage',
});

export const fleetPlanSchema = z
  .object({
    clusters: count,
    members: count,
    hosts: count,
    waves: z.array(z.object({ name: z.string(), upTo: count })),
    inTheWay: inTheWayField,
    ...freezeFields,
  })
  .meta({ id: 'FleetPlan' });

export const startFleetOperationSchema = operationOf(
  'StartFleetOperation',
  z.union([
    z.object({ fleet: z.string(), snapshot: z.string(), ...startedFields }),
    fleetPlanSchema,
  ]),
);

export type ClusterStatus = z.infer<typeof clusterStatusSchema>;
export type FleetStatus = z.infer<typeof fleetStatusSchema>;
export type MemberStatus = z.infer<typeof memberStatusSchema>;
export type MemberReport = z.infer<typeof memberReportSchema>;
export type RolloutWaiting = z.infer<typeof rolloutWaitingSchema>;
export type StartCluster = z.infer<typeof startClusterSchema>;
export type StartFleet = z.infer<typeof startFleetSchema>;
