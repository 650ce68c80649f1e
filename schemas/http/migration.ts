/** The migrations of single replicas, as the HTTP API takes and shows them. */
import { z } from 'zod';

import { checkStatuses } from '../../core/migration/warnings.ts';
import { phaseNames } from '../../core/phases.ts';
import { unansweredKinds } from '../../core/view/run-view.ts';
import { gateFields, migrationGatesSchema } from '../gates.ts';
import {
  chosenSafeguardsSchema,
  instanceUrisSchema,
  migrationInputSchema,
  migrationModeSchema,
  replicaNameSchema,
} from '../migration.ts';
import { nameSchema } from '../names.ts';
import { requestMigrationPolicySchema } from '../policy-file.ts';
import { accountsSchema, resumeFormFields, situationSchema } from '../situation.ts';
import { freezeFields } from './freeze.ts';
import { operationOf, reasonSchema } from './operation.ts';
import { cursorSchema, limitSchema, pageOf } from './paging.ts';
import {
  effectSchema,
  holdSchema,
  insteadSchema,
  interruptionSchema,
  migrationSummarySchema,
  spaceSchema,
  stepOutcomeSchema,
} from './summary.ts';

const count = z.number().int().min(0);
const phase = z.enum(phaseNames);
const digest = z.string().regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits');
const moment = z.string().describe('ISO 8601, UTC');

/** Short form (`local:///data/a`), or the three URIs. */
const instanceSchema = z.union([z.string().min(1).max(2048), instanceUrisSchema]);

export const startMigrationSchema = z
  .strictObject({
    /** The migration's id. By default, derived from the operation id. */
    migrationId: migrationInputSchema.shape.migrationId.exactOptional(),
    replica: replicaNameSchema,
    host: nameSchema
      .exactOptional()
      .describe('machine whose agent serves the replica; by default from the stored inventory'),
    agentId: migrationInputSchema.shape.agentId,
    source: instanceSchema
      .exactOptional()
      .describe('by default from the machine’s record, or else the stored inventory'),
    target: instanceSchema.exactOptional().describe('required, unless the policy has "compact"'),
    policy: requestMigrationPolicySchema,
    safeguards: chosenSafeguardsSchema.exactOptional(),
    gates: migrationGatesSchema.exactOptional(),
    /**
     * How to migrate. If null, the mode is live if a storage host serves the replica, and otherwise
     * stopped. For `binary`, the target is the source.
     */
    mode: migrationModeSchema.nullable().default(null),
    /** Skips the group's lease. You take responsibility for the group, and give the reason. */
    standalone: z
      .strictObject({ note: z.string().max(500) })
      .nullable()
      .default(null),
    reason: reasonSchema.exactOptional(),
  })
  .meta({ id: 'StartMigration' });

export const replicaParamsSchema = replicaNameSchema;

/** The filters of every list of workflows. */
export const runFilterFields = {
  state: z.enum(['running', 'completed', 'failed', 'cancelled', 'terminated']).exactOptional(),
  limit: limitSchema,
  cursor: cursorSchema,
};

export const migrationFilterSchema = z.strictObject({
  cluster: nameSchema.exactOptional(),
  ...runFilterFields,
});

export const approveMigrationSchema = z.strictObject({
  /** Exactly the proof that the status shows. */
  proof: z.strictObject({ digest, generation: count.max(Number.MAX_SAFE_INTEGER) }),
  reason: reasonSchema.exactOptional(),
});

/* Answers. */

const runStates = ['running', 'completed', 'failed', 'cancelled', 'terminated', 'other'] as const;

export const runFields = {
  run: z.enum(runStates),
  startedAt: moment,
  closedAt: moment.nullable(),
};

const endedOutcome = z
  .string()
  .nullable()
  .exactOptional()
  .describe('such as `rolled-back`; null while it runs, and if it failed or was terminated');

/** What a list says of each run. */
export const listedFields = {
  outcome: endedOutcome,
  state: z
    .string()
    .nullable()
    .exactOptional()
    .describe('while it runs: its stage, or `waiting-<kind>`; null without search attributes'),
};

/** What a report says even if its workflow does not answer. */
export const reportFields = {
  outcome: endedOutcome,
  unanswered: z
    .object({
      kind: z.enum(unansweredKinds),
      reason: z.string(),
      remedy: z.string().exactOptional().describe('present if the workflow’s task keeps failing'),
    })
    .nullable()
    .exactOptional()
    .describe('why `status` is null'),
  interruption: interruptionSchema.exactOptional(),
  situation: situationSchema.exactOptional(),
  ...freezeFields,
};

const migrationRunFields = {
  replica: replicaNameSchema,
  migrationId: z.string().nullable(),
  ...runFields,
};

export const listedMigrationSchema = z
  .object({ ...migrationRunFields, ...listedFields, phase: z.string().nullable().exactOptional() })
  .meta({ id: 'ListedMigration' });

export const migrationPageSchema = pageOf(listedMigrationSchema).meta({ id: 'MigrationPage' });

export const proofNameSchema = z.object({ digest: z.string(), generation: count });
const stepInfo = z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()]));

const bindingViewSchema = z
  .object({
    lease: count,
    generation: count,
    migrationId: z.string().nullable(),
    phase: phase.nullable(),
    direction: z.enum(['forward', 'back']),
    mode: migrationModeSchema.exactOptional(),
    step: count,
    proof: proofNameSchema.nullable(),
    primary: z.object({ log: z.string(), parkedTag: z.string().nullable() }),
    rollingBack: z.boolean(),
    rollbackReason: z.string().exactOptional(),
    /** Which copy has the path. Present while a migration in place owns the replica. */
    inPlace: z.object({ isOnTarget: z.boolean() }).exactOptional(),
    /** The migration that ended last; absent in older histories. */
    lastEnded: z.string().nullable().exactOptional(),
  })
  .meta({ id: 'BindingView', description: "what the workflow knows of the machine's record" });

export const findingSchema = z
  .object({
    check: z.string(),
    id: z.string().exactOptional().describe('the kind of check, if its name includes its subject'),
    status: z.enum(checkStatuses).exactOptional().describe('absent from agents before 0.9.0'),
    ok: z.boolean(),
    measured: z.string(),
    limit: z.string(),
    remedy: z.string(),
    expiresMs: z.number().exactOptional().describe('when the token or certificate expires'),
    /** The error code, if the check failed with one. */
    code: z.string().exactOptional(),
    /** The override that turns, or has turned, the check's refusal into a warning. */
    override: z.string().exactOptional(),
  })
  .meta({
    id: 'Finding',
    description: 'one preflight check, with the measured value and the limit',
  });

const stepResultSchema = z
  .object({
    step: count,
    did: phase,
    next: phase,
    outcome: stepOutcomeSchema,
    info: stepInfo,
  })
  .meta({ id: 'StepResult' });

/** Why a replica's migration may wait. Rollouts have more reasons. */
export const waitingKinds = [
  'paused',
  'approval',
  'lease',
  'soak',
  'finalize',
  'host-unreachable',
  'failed',
  'held',
  'cancelled',
  'frozen',
  'upgrade',
  'gate',
] as const;

export const waitingFields = {
  reason: z.string(),
  remedy: z.string(),
  /** The error that the migration waits on, or `unexpected`. Absent for other waits. */
  code: z.string().exactOptional(),
  sinceMs: z.number(),
  endsMs: z
    .number()
    .describe('of a soak: the earliest time of its end; absent while it stands still')
    .exactOptional(),
};

export const waitingSchema = z
  .object({ kind: z.enum(waitingKinds), ...waitingFields, instead: insteadSchema })
  .meta({ id: 'Waiting' });

export const migrationStatusSchema = z
  .object({
    input: migrationInputSchema,
    /** The workflow id of the rollout that the migration belongs to. */
    coordinator: z.string().nullable().exactOptional(),
    agentId: z.string().nullable(),
    stage: z.enum(['preflight', 'running', 'ended']),
    phase: phase.nullable(),
    view: bindingViewSchema.nullable(),
    waiting: waitingSchema.nullable(),
    paused: z.boolean(),
    heldBy: holdSchema.exactOptional(),
    /** The agent starts the node if the workflow stays silent, unless the machine has a pause. */
    mayBeRescued: z.boolean().exactOptional(),
    accounts: accountsSchema.exactOptional(),
    bytesPerSecond: z.number().nullable(),
    approved: proofNameSchema.nullable(),
    findings: z.array(findingSchema),
    results: z.array(stepResultSchema),
    compensations: z.array(phase),
    actions: z.array(z.string()),
    outcome: z.enum(['finalized', 'rolled-back', 'abandoned', 'superseded']).nullable(),
    /** Why the migration was rolled back or abandoned. */
    reason: z.string().nullable().exactOptional(),
    /** A decision that has been accepted, and that the machine's record does not show yet. */
    requested: z.enum(['rollback', 'finalize']).nullable().exactOptional(),
    effect: effectSchema.exactOptional(),
    gateNames: migrationGatesSchema.exactOptional(),
    ...gateFields,
    /** The time without probes, by which the soak is longer than the policy's. */
    unwatchedMs: z.number().exactOptional(),
    /** When this workflow ran its steps. */
    timeline: z
      .array(
        z.object({
          phase,
          startedMs: z.number(),
          endedMs: z.number().nullable(),
          outcome: stepOutcomeSchema.nullable(),
        }),
      )
      .exactOptional(),
  })
  .meta({ id: 'MigrationStatus' });

export const migrationSchema = z
  .object({
    ...migrationRunFields,
    ...reportFields,
    summary: migrationSummarySchema,
    status: migrationStatusSchema.nullable(),
    /** The progress of the running bulk step, from its last heartbeat. */
    progress: z
      .object({
        phase,
        entriesDone: z.number(),
        entriesTotal: z.number(),
        bytesDone: z.number(),
        bytesTotal: z.number(),
        bytesPerSecond: z.number(),
        paused: z.boolean(),
        isPausedLocally: z
          .boolean()
          .exactOptional()
          .describe('the next step waits for a local resume'),
      })
      .nullable(),
    attempt: z
      .object({
        step: z.string(),
        number: z.number(),
        taken: z.boolean(),
        scheduledAt: moment.nullable(),
        heartbeatAt: moment.nullable(),
        lastFailure: z.string().nullable(),
      })
      .nullable(),
    /** Why the run failed. */
    failure: z.string().nullable(),
  })
  .meta({ id: 'Migration' });

/**
 * What the workflow knows of the proof that a cutover relies on. The proof's file is on the
 * machine.
 */
export const migrationProofSchema = z
  .object({
    replica: replicaNameSchema,
    migrationId: z.string().nullable(),
    proof: proofNameSchema.nullable(),
    approved: proofNameSchema.nullable(),
    /** Comparisons of this run, newest last: a digest and file, or how the states differ. */
    comparisons: z.array(stepResultSchema),
  })
  .meta({ id: 'MigrationProof' });

export const inTheWayField = z
  .string()
  .exactOptional()
  .describe('the id of another run of this name, during which a start is refused');

export const planSchema = z
  .object({
    agentId: z.string(),
    findings: z.array(findingSchema),
    entries: z.string().describe('int64 as decimal digits'),
    bytes: z.number(),
    mode: migrationModeSchema,
    space: spaceSchema.exactOptional(),
    steps: z.array(phase),
    inTheWay: inTheWayField,
    ...freezeFields,
  })
  .meta({ id: 'Plan' });

export const startedSchema = z
  .object({
    replica: replicaNameSchema,
    migrationId: z.string(),
    workflowId: z.string(),
    fresh: z.boolean(),
  })
  .meta({ id: 'StartedMigration' });

export const startOperationSchema = operationOf(
  'StartMigrationOperation',
  z.union([startedSchema, planSchema]),
);
export const resumeFromRecordSchema = z
  .strictObject({
    host: nameSchema
      .describe('machine of the replica; by default from its last workflow, or the inventory')
      .exactOptional(),
    lift: resumeFormFields.lift,
    reason: reasonSchema.exactOptional(),
  })
  .meta({ id: 'ResumeFromRecord' });
export const resumeOperationSchema = operationOf('ResumeFromRecordOperation', startedSchema);
export const planOperationSchema = operationOf('PlanOperation', planSchema);

export type StartMigration = z.infer<typeof startMigrationSchema>;
export type MigrationStatus = z.infer<typeof migrationStatusSchema>;
/** Why nothing is progressing, and since when. */
export type Waiting = z.infer<typeof waitingSchema>;
