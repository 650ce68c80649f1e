/**
 * The input of a replica's migration, as a user requests it. It is parsed once, at the boundary.
 */
import { z } from 'zod';

import { migrationDefaults as defaults } from '../core/migration/migration-defaults.ts';
import { standingNames } from '../core/migration/overrides.ts';
import { nameSchema } from './names.ts';

export const replicaNameSchema = z.strictObject({ cluster: nameSchema, member: nameSchema });

export const instanceUrisSchema = z.strictObject({
  log: z.string().min(1),
  meta: z.string().min(1),
  /** The URI of the snapshots. Empty if the replica keeps no snapshots. */
  snapshot: z.string(),
  groupId: z.string().min(1).exactOptional(),
});

/**
 * Refusals that the operator overrides. The field has no default, because a default would change
 * the digests of running inputs.
 */
export const overridesSchema = z.array(z.enum(standingNames)).max(100);

/** See core/migration/safeguards.ts. */
export const safeguardsSchema = z.object({
  rescue: z.boolean(),
  undoFailedStart: z.boolean(),
  smallGroup: z.boolean(),
});

/** The safeguards that a start names. They are not part of the migration's input. */
export const chosenSafeguardsSchema = z.strictObject({
  rescue: z
    .boolean()
    .exactOptional()
    .describe('false: a stopped node stays down while its workflow is silent'),
  undoFailedStart: z
    .boolean()
    .exactOptional()
    .describe('false: a node that fails on its target waits for an operator'),
  smallGroup: z
    .boolean()
    .exactOptional()
    .describe('true: one of two voters may be stopped, although writes fail meanwhile'),
});

export const migrationPolicySchema = z.strictObject({
  /** `manual`: the cutover waits until an operator approves the proof by its digest. */
  approval: z.enum(['none', 'manual']).default(defaults.approval),
  /** How long the replica runs on the target before it may be finalized. */
  soakSeconds: z.number().int().min(0).max(31_536_000).default(defaults.soakSeconds),
  /** `manual`: finalize waits for an operator; until then rollback is possible. */
  finalize: z.enum(['manual', 'auto']).default(defaults.finalize),
  /** How often the probe runs during the soak. If null, it runs only once, before the soak. */
  probeEverySeconds: z.number().int().min(1).nullable().default(defaults.probeEverySeconds),
  /**
   * The migration rolls back automatically after this many consecutive failed probes; never if
   * null.
   */
  probeFailures: z.number().int().min(1).nullable().default(defaults.probeFailures),
  /** How often both sides are compared again during the soak; never if null. Live only. */
  validateEverySeconds: z.number().int().min(1).nullable().default(defaults.validateEverySeconds),
  /** The maximum age of the proof that a cutover relies on; unlimited if null. Live only. */
  proofMaxAgeSeconds: z.number().int().min(1).nullable().default(defaults.proofMaxAgeSeconds),
  /** The append p99 of the last minute above which a probe fails; no limit if null. Live only. */
  appendP99Ms: z.number().positive().nullable().default(defaults.appendP99Ms),
  /** Delete the source at finalize, instead of moving it aside. */
  deleteSource: z.boolean().default(defaults.deleteSource),
  /** Rewrite the storage in place and in its own family. The target must be the source. */
  compact: z.literal(true).exactOptional(),
  /** The throttle for copies and comparisons; none if null. */
  bytesPerSecond: z.number().int().min(1).nullable().default(defaults.bytesPerSecond),
  /** The agent starts a stopped node by itself after this long without its workflow. */
  rescueAfterSeconds: z.number().int().min(10).max(86_400).exactOptional(),
  allow: overridesSchema.exactOptional(),
});

/**
 * How a replica is migrated: while a storage host serves it, or while it is stopped. With `binary`,
 * its program is replaced and its storage does not move.
 */
export const migrationModeSchema = z.enum(['live', 'stopped', 'binary']);

export const migrationInputSchema = z
  .strictObject({
    contractVersion: z.number().int(),
    /** The migration's id, which becomes part of file names beside the instances. */
    migrationId: z
      .string()
      .regex(/^[A-Za-z0-9_-]{1,32}$/, 'must be 1 to 32 letters, digits, "_" or "-"'),
    replica: replicaNameSchema,
    /** Name of the machine: its agent polls the queues `host-<host>` and `host-<host>-control`. */
    host: nameSchema,
    /** The agent's persisted uuid. If null, the first agent that responds is pinned. */
    agentId: z.uuid().nullable().default(null),
    source: instanceUrisSchema,
    target: instanceUrisSchema,
    policy: migrationPolicySchema,
    /**
     * How to migrate. If null, the mode is live if the machine's storage host serves the replica,
     * and otherwise stopped.
     */
    mode: migrationModeSchema.nullable().default(null),
    /** Who states that no other voter of the group is at risk, and why. */
    standalone: z
      .strictObject({ by: z.string().min(1), note: z.string() })
      .nullable()
      .default(null),
    requestedBy: z.string().min(1),
  })
  .refine(({ mode, source, target }) => mode !== 'binary' || isSameInstance(source, target), {
    path: ['target'],
    message: 'must be the source: mode "binary" moves no storage',
  })
  .refine(
    ({ policy, mode, source, target }) =>
      policy.compact === undefined || (mode !== 'binary' && isSameInstance(source, target)),
    {
      path: ['policy', 'compact'],
      message:
        'needs a target that is the source: any other migration of storage compacts it anyway',
    },
  );

type InstanceUrisInput = z.infer<typeof instanceUrisSchema>;

function isSameInstance(one: InstanceUrisInput, other: InstanceUrisInput): boolean {
  const { log, meta, snapshot, groupId } = one;
  return (
    log === other.log &&
    meta === other.meta &&
    snapshot === other.snapshot &&
    groupId === other.groupId
  );
}

export type MigrationInput = z.infer<typeof migrationInputSchema>;
