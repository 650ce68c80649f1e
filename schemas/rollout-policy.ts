/** How carefully clusters are migrated: the policy of a cluster's or a fleet's rollout. */
import { z } from 'zod';

import { rolloutGatesSchema } from './gates.ts';
import { instanceUrisSchema, migrationPolicySchema, overridesSchema } from './migration.ts';
import { nameSchema } from './names.ts';

/** A count, or a share of all clusters, rounded up: `3`, `"10%"`. */
const shareSchema = z.union([
  z.number().int().min(0),
  z.string().regex(/^(100|\d{1,2})(\.\d+)?%$/, 'must be a count or a percentage such as "10%"'),
]);

const timeOfDay = z.string().regex(/^([01]\d|2[0-3]):[0-5]\d$/, 'must be a time such as "22:30"');

export const windowSchema = z.strictObject({
  /** The days on which the window opens; every day if absent. */
  days: z
    .array(z.enum(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']))
    .min(1)
    .exactOptional(),
  from: timeOfDay,
  /** When the window ends. If this is at or before `from`, it means the next day. */
  to: timeOfDay,
  /** The window's time zone, as an IANA name. */
  timeZone: z
    .string()
    .default('UTC')
    .refine(isTimeZone, 'must be a time zone such as "Europe/Berlin"'),
});

function isTimeZone(name: string): boolean {
  try {
    return new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions().timeZone !== '';
  } catch {
    return false;
  }
}

const waveSchema = z.strictObject({
  name: nameSchema.exactOptional(),
  /** How many clusters have begun by the end of this wave: a canary of 1, then "10%", "100%". */
  clusters: shareSchema,
});

export const defaultMaxLagEntries = 1000;

export const rolloutPolicySchema = z
  .strictObject({
    /**
     * What the rollout changes. `binary`: hooks replace the program, the storage stays. `staged`:
     * storage, then binary.
     */
    shape: z.enum(['storage', 'binary', 'staged']).default('storage'),
    /** Where a member's state goes; {cluster}, {member}, {host} and {path} are replaced. */
    target: z
      .union([z.string().min(1), instanceUrisSchema])
      .nullable()
      .default(null),
    /** Rewrite a member that is at its target already. Without a target, that is every member. */
    compact: z.boolean().exactOptional(),
    /** A member is compacted only if that frees this many bytes, or this share of its files. */
    minReclaimable: z
      .union([
        z.number().int().min(0),
        z
          .string()
          .regex(/^(100|\d{1,2}(\.\d+)?)%$/, 'must be a size or a percentage such as "30%"'),
      ])
      .exactOptional(),
    /**
     * Members that go first, in this order. Learners always precede voters, and the leader is
     * always last.
     */
    order: z.array(nameSchema).default([]),
    /** The waves of a fleet. */
    waves: z
      .array(waveSchema)
      .min(1)
      .default([{ clusters: 1 }, { clusters: '10%' }, { clusters: '100%' }]),
    concurrency: z
      .strictObject({
        /** The limit of clusters in progress on one machine, not counting those in their soak. */
        perMachine: z.number().int().min(1).max(100).default(1),
        /** The limit of clusters in progress at once, not counting those in their soak. */
        clusters: z.number().int().min(1).max(100).default(10),
        /** Clusters that soak at once; null is no limit. */
        soaking: z.number().int().min(1).nullable().default(null),
      })
      .prefault({}),
    /** For a fleet: how many clusters may fail before no further cluster begins. */
    failureBudget: shareSchema.default(0),
    /**
     * The maintenance windows. Outside these windows, no member begins and no cutover starts. If
     * empty, any time is allowed.
     */
    windows: z.array(windowSchema).default([]),
    /**
     * When a window ends, a member that is not cut over waits (`hold`) or rolls back (`detach`).
     * With `restart`, a live member waits and a stopped one rolls back.
     */
    atWindowEnd: z.enum(['restart', 'hold', 'detach']).default('restart'),
    /** How long each member runs on its target before it may be finalized. */
    soakSeconds: z.number().int().min(0).max(31_536_000).default(3600),
    /** Who approves the cutovers: nobody, or an operator for each cluster or wave. */
    approval: z.enum(['none', 'per-cluster', 'per-wave']).default('none'),
    /** Who finalizes once all members have soaked: an operator, or the rollout. */
    finalize: z.enum(['manual', 'per-cluster', 'per-wave']).default('manual'),
    /** The gates of the control plane's configuration that each cluster must pass. */
    gates: rolloutGatesSchema.exactOptional(),
    /** What happens after a member fails, in addition to the cluster stopping. */
    onFailure: z.enum(['hold', 'rollback-replica', 'rollback-cluster']).default('hold'),
    /** A member that is more than this many committed entries behind is lagging. */
    maxLagEntries: z.number().int().min(0).default(defaultMaxLagEntries),
    /**
     * A leader that cannot transfer its leadership is stopped, and the others elect a new leader.
     * The setting has no default, because a default would change the digests of running rollouts.
     */
    stopLeader: z.boolean().exactOptional(),
    allow: overridesSchema.exactOptional(),
    /** With `false`, `onFailure` also decides about a member that does not start on its target. */
    undoFailedStart: z.boolean().exactOptional(),
    /**
     * One or two voters may be stopped although writes fail meanwhile, and one or two members may
     * be only a part of their group. Each member is then judged as a single migration is.
     */
    smallGroup: z.boolean().exactOptional(),
    /**
     * Continues the single migrations of an earlier release as a rollout. Only `migrate` sets
     * it, for a run that began with single migrations, whose cutovers need no permission.
     */
    continuesSingles: z.boolean().exactOptional(),
    /** With `false`, a stopped member stays down while its rollout is interrupted (AVAIL-6). */
    rescue: z.boolean().exactOptional(),
    /** A cluster that is unhealthy, unreachable or refused for this long is left untouched. */
    skipBlockedAfterSeconds: z.number().int().min(1).max(31_536_000).exactOptional(),
    /**
     * A soaking member is given up once it has been out of its group and silent for this long,
     * while the group is healthy and has as many voters as before.
     */
    skipReplacedAfterSeconds: z.number().int().min(1).max(31_536_000).exactOptional(),
    /**
     * The rollout's deadline, counted from the start. No cutover happens after the deadline. Null
     * means no deadline.
     */
    deadlineSeconds: z.number().int().min(1).nullable().default(null),
    /**
     * The policy of each member. docs/operate/rollouts.md lists what the rollout decides itself.
     */
    replica: migrationPolicySchema
      .pick({
        probeEverySeconds: true,
        probeFailures: true,
        validateEverySeconds: true,
        proofMaxAgeSeconds: true,
        appendP99Ms: true,
        deleteSource: true,
        bytesPerSecond: true,
        rescueAfterSeconds: true,
      })
      .prefault({}),
  })
  // `atWindowEnd` has no meaning without windows. A policy without windows keeps the digest that it
  // had in earlier releases.
  .overwrite((policy) =>
    policy.atWindowEnd === 'restart' && policy.windows.length === 0
      ? { ...policy, atWindowEnd: 'hold' as const }
      : policy,
  )
  .refine(
    (it) =>
      it.continuesSingles !== true ||
      (it.smallGroup === true && it.approval === 'none' && it.windows.length === 0),
    {
      path: ['continuesSingles'],
      message: 'is set only by "migrate": remove it',
    },
  )
  .refine(({ rescue, replica }) => rescue !== false || replica.rescueAfterSeconds === undefined, {
    path: ['rescue'],
    message: 'is false, but "replica.rescueAfterSeconds" asks for a rescue: remove one of them',
  })
  .refine(({ shape, compact }) => shape !== 'binary' || compact !== true, {
    path: ['compact'],
    message: 'has no meaning for shape "binary", which moves no storage: remove it',
  })
  .refine(({ compact, minReclaimable }) => compact === true || minReclaimable === undefined, {
    path: ['minReclaimable'],
    message: 'applies only to a compaction: add "compact: true", or remove it',
  })
  .refine(({ shape, target, compact }) => shape === 'binary' || target !== null || compact, {
    path: ['target'],
    message:
      'is missing: give the URI of the new storage, such as "rocksdb:///data/{cluster}/{member}"',
  });

export type RolloutPolicy = z.infer<typeof rolloutPolicySchema>;
export type MaintenanceWindow = z.infer<typeof windowSchema>;
