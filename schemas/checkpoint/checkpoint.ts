/**
 * A run's checkpoint: all that must outlive its workflow (OPS-16, OPS-24). A run that continues as
 * new and a run that is handed over get the checkpoint as their argument. The control store keeps a
 * part of it for a resume. Everything else is found again, in the machines' records and the parts'
 * reports.
 *
 * Later releases read this format, so a change of a field's meaning needs a new version, a reader
 * for this version, and golden files (test/golden/checkpoints-1.json).
 */
import { z } from 'zod';

import { clusterRolloutSchema, rolloutMemberSchema } from '../cluster-rollout.ts';
import { abandonSchema, decisionSchema } from '../decision.ts';
import { migrationInputSchema } from '../migration.ts';
import { rolloutPolicySchema } from '../rollout-policy.ts';
import { keptClusterSchema, keptFleetSchema, keptMigrationSchema } from './kept-run.ts';

const names = z.array(z.string()).readonly();

/** The payload is passed to the handler of that name unchanged, as Temporal would pass it. */
const request = z.object({ name: z.string(), given: z.unknown() });

/** A message that the run has received, and that has not taken effect. */
const messageSchema = request.extend({
  /** A `logged` message is an update whose audit line is durable already. */
  kind: z.enum(['signal', 'update', 'logged']),
});

const lineSchema = z.object({
  entry: z.object({
    id: z.string(),
    by: z.string(),
    action: z.string(),
    subject: z.string(),
    reason: z.string(),
    digests: names,
  }),
  /** The request that takes effect once the line is durable. */
  request: request.exactOptional(),
});

const inFlightFields = {
  inbox: z.array(messageSchema).readonly(),
  /** The audit lines that are not durable yet. */
  lines: z.array(lineSchema).readonly(),
  /** The ids of the latest requests, by which a repetition is recognized. */
  operationIds: names,
  /** The run has not read the control store yet, which may know more than this checkpoint. */
  needsStore: z.boolean(),
  /** The workflow's ledger. The store keeps its own copy in a table. */
  decisions: z.array(decisionSchema).readonly(),
  /** The request to end the workflow. An abandon that a parent has sent is in no ledger. */
  abandon: abandonSchema.nullable(),
  /** Who has continued the run last; null if the run still has its first workflow. */
  resumedBy: z.string().nullable(),
};

export const rosterSchema = z.object({
  givenUp: names.exactOptional(),
  cluster: z.string(),
  members: z
    .array(
      z.object({
        ...rolloutMemberSchema.pick({ member: true, host: true, agentId: true, raftId: true })
          .shape,
        source: rolloutMemberSchema.shape.source.exactOptional(),
      }),
    )
    .readonly(),
  policy: z.object({
    maxLagEntries: z.number(),
    smallGroup: rolloutPolicySchema.shape.smallGroup,
  }),
  voters: z.number().optional(),
});

export const journalMarkSchema = z.object({ hash: z.string(), step: z.string(), at: z.string() });

const migrationSchema = keptMigrationSchema.extend({
  ...inFlightFields,
  start: z.object({
    input: migrationInputSchema,
    searchAttributes: names,
    hasStore: z.boolean(),
    /** A rollout has begun this migration, so the migration never stops its member by itself. */
    isMember: z.boolean(),
    holdsForWindow: z.boolean(),
  }),
  rollout: z.object({
    coordinator: z.string().nullable(),
    roster: rosterSchema.exactOptional(),
    cancelledMs: z.number().exactOptional(),
    hasFinalizeGate: z.literal(true).exactOptional(),
    /** The ids of the rollout's holds that do not delay this migration. */
    passed: names.exactOptional(),
  }),
  rescue: z.object({ isDefault: z.boolean(), isRescued: z.boolean() }),
  lastSeen: journalMarkSchema.nullable(),
});

const clusterSchema = keptClusterSchema.extend({
  ...inFlightFields,
  start: z.object({ cluster: z.string(), rolloutId: z.string(), searchAttributes: names }),
  /** Null until the pinned configuration is read. */
  input: clusterRolloutSchema.nullable(),
  needsSlot: z.boolean(),
  /** The cluster's fleet has ended, or has skipped the cluster. */
  isUnfollowed: z.boolean(),
});

const fleetSchema = keptFleetSchema.extend({
  ...inFlightFields,
  start: z.object({
    fleet: z.string(),
    rolloutId: z.string(),
    snapshot: z.string(),
    policy: rolloutPolicySchema,
    requestedBy: z.string(),
    dueMs: z.number().optional(),
    searchAttributes: names,
  }),
});

const version = { checkpoint: z.literal(1), inbox: inFlightFields.inbox };

export const lockRequestSchema = z.object({
  requestId: z.string(),
  holder: z.string(),
  migrationId: z.string(),
  replica: z.object({ cluster: z.string(), member: z.string() }),
  host: z.string(),
  agentId: z.string(),
  standalone: z.boolean(),
  isHeld: z.boolean().exactOptional(),
  isRejoining: z.boolean().exactOptional(),
  passesRejoining: z.boolean().exactOptional(),
});

export const lockSchema = z.object({
  ...version,
  kind: z.literal('lock'),
  group: z.string(),
  holders: z.array(lockRequestSchema.extend({ sinceMs: z.number() })).readonly(),
  queue: z.array(lockRequestSchema).readonly(),
  sureAtMs: z.number(),
  departed: names,
});

export const scheduledRunSchema = z.object({
  ...version,
  kind: z.literal('scheduled-run'),
  schedule: z.string(),
  fleet: z.string(),
  snapshot: z.string(),
  policy: rolloutPolicySchema,
  overlap: z.enum(['skip', 'buffer-one']),
  searchAttributes: names.exactOptional(),
  signed: keptFleetSchema.shape.signed,
  /** The id that is derived from the scheduled time. Present once the run has waited. */
  rolloutId: z.string().exactOptional(),
  isTriggeredInPause: z.boolean().optional(),
  /** The run's schedule was paused or deleted during this run. */
  stop: z.object({ how: z.enum(['paused', 'deleted']), atMs: z.number() }).exactOptional(),
  /** The id of the rollout that the run has started, or is starting. */
  beganAs: z.string().exactOptional(),
});

export const runNewsSchema = z.object({
  rolloutId: z.string(),
  state: z.enum(['waiting', 'began', 'missed', 'skipped', 'dropped']),
  atMs: z.number(),
  reason: z.string().exactOptional(),
  beganAs: z.string().exactOptional(),
});

const watcherSchema = z.object({
  ...version,
  kind: z.literal('watcher'),
  schedule: z.string(),
  /** The missed runs that have been reported. */
  told: z.number(),
  /** The runs that the server has started too late, and that have counted themselves as missed. */
  late: z.number(),
  runs: z.array(runNewsSchema).readonly(),
});

export const checkpointSchema = z.discriminatedUnion('kind', [
  migrationSchema,
  clusterSchema,
  fleetSchema,
  lockSchema,
  scheduledRunSchema,
  watcherSchema,
]);

/** What a workflow writes into its history whenever its checkpoint has changed. */
export const markSchema = z.object({
  changed: z.record(z.string(), z.unknown()),
  removed: names,
});

export type Checkpoint = z.infer<typeof checkpointSchema>;
export type Mark = z.infer<typeof markSchema>;
export type InboxMessage = z.infer<typeof messageSchema>;
export type MigrationCheckpoint = z.infer<typeof migrationSchema>;
export type ClusterCheckpoint = z.infer<typeof clusterSchema>;
export type FleetCheckpoint = z.infer<typeof fleetSchema>;
export type LockCheckpoint = z.infer<typeof lockSchema>;
export type ScheduledRunCheckpoint = z.infer<typeof scheduledRunSchema>;
export type WatcherCheckpoint = z.infer<typeof watcherSchema>;
export type InFlight = Pick<FleetCheckpoint, keyof typeof inFlightFields>;
