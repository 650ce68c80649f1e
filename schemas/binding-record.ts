/**
 * The binding record: the authoritative, durable record, on the machine, of which instance is a
 * replica's primary, which migration owns the replica, and which step it has reached
 * (`binding.json`).
 *
 * Every write raises `revision`. `generation` rises with each change of primary or mirror. `lease`
 * rises when a workflow takes or adopts the replica; `token` is the highest (step, attempt) that
 * has begun under it.
 */
import { z } from 'zod';

import { phaseNames, type Phase } from '../core/phases.ts';
import {
  instanceUrisSchema,
  migrationInputSchema,
  migrationModeSchema,
  replicaNameSchema,
} from './migration.ts';

const counter = z.number().int().min(0);

const phaseSchema = z.custom<Phase>((value) => phaseNames.some((phase) => phase === value), {
  message: 'is not a phase',
});

/**
 * An instance by its URIs. While `parkedTag` is set, its directories have parked names derived from
 * it, and fences are at the paths that the URIs name.
 */
export const instanceRefSchema = z.strictObject({
  uris: instanceUrisSchema,
  parkedTag: z.string().nullable(),
});

export const stepTokenSchema = z.strictObject({ lease: counter, step: counter, attempt: counter });

const stepResultSchema = z.strictObject({
  step: counter,
  did: phaseSchema,
  next: phaseSchema,
  outcome: z.enum(['done', 'held', 'different', 'lost', 'stale']),
  /** Small facts for status and audit: digests, counts, names. */
  info: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])),
});

const proofRefSchema = z.strictObject({
  /** File name within `proofs/`. */
  file: z.string(),
  digest: z.string(),
  generation: counter,
});

/**
 * An instance or staging directory that is no longer used. It is kept until somebody deletes it.
 */
const leftAsideSchema = z.strictObject({
  /** `staging` means that it never was an instance, and may be discarded. */
  kind: z.enum(['staging', 'instance']),
  uris: instanceUrisSchema,
  tag: z.string(),
  why: z.string(),
});

const migrationStateSchema = z.strictObject({
  id: z.string(),
  input: migrationInputSchema,
  inputDigest: z.string(),
  agentId: z.string(),
  /**
   * `live`: a storage host serves the replica throughout, and moves it. `binary`: its program is
   * replaced, source and target are its primary.
   */
  mode: migrationModeSchema.default('stopped'),
  /** Identifies one request for ownership, so that a retry finds its own lease. */
  claim: z.string(),
  phase: phaseSchema,
  direction: z.enum(['forward', 'back']),
  source: instanceRefSchema,
  target: instanceRefSchema,
  /**
   * Tag of the target's parked name; changes when a staging directory is abandoned to a late
   * attempt.
   */
  targetTag: z.string(),
  sourceTag: z.string(),
  /** The path of a `vault.db` that is compacted too (CUT-17). */
  vaultDb: z.string().exactOptional(),
  leftAside: z.array(leftAsideSchema),
  results: z.array(stepResultSchema),
  proof: proofRefSchema.nullable(),
  rollback: z.strictObject({ by: z.string(), reason: z.string(), at: z.string() }).nullable(),
});

/** The second instance of a replica that a storage host serves. */
const mirrorStateSchema = z.strictObject({
  ref: instanceRefSchema,
  /** `bootstrapping`: it holds an earlier state at most, and is never primary. */
  stage: z.enum(['bootstrapping', 'dual']),
  /** After a cutover: it is the rollback target, and a configuration may name its paths. */
  wasPrimary: z.boolean().default(false),
  /** By how much the two sides may differ after a crash (DUAL-4); null before dual write. */
  window: z.strictObject({ entries: counter, bytes: counter }).nullable().default(null),
});

/** A detached mirror, and what has to be done with it. */
const formerMirrorSchema = z.strictObject({
  ref: instanceRefSchema,
  /**
   * `retire`: move it aside. `delete`: delete it. `keep`: it failed and was detached (DUAL-8). It
   * stays until somebody drops it, and never becomes the primary.
   */
  next: z.enum(['retire', 'delete', 'keep']),
  /** Its paths get a fence afterwards (CUT-7). */
  wasPrimary: z.boolean(),
  /** Makes the names that it is moved to unique. */
  tag: z.string(),
  why: z.string(),
  /** An alarm that should wake somebody up. It is reported until the mirror is dropped. */
  alarm: z.enum(['rollback target lost', 'primary lost']).exactOptional(),
});

export const bindingRecordSchema = z.strictObject({
  /** It is 2 only while the migration has `vaultDb`, so that earlier releases refuse just that. */
  format: z.enum(['quorumshift-binding/1', 'quorumshift-binding/2']),
  replica: replicaNameSchema,
  revision: counter,
  generation: counter,
  lease: counter,
  token: stepTokenSchema,
  primary: instanceRefSchema,
  mirror: mirrorStateSchema.nullable().default(null),
  /** The mirror that was detached last; null if nothing has to be done with it. */
  former: formerMirrorSchema.nullable().default(null),
  migration: migrationStateSchema.nullable(),
  /** The migration that ended last; older ones are in the journal. */
  lastEnded: z
    .strictObject({
      id: z.string(),
      inputDigest: z.string(),
      result: z.enum(['finalized', 'rolled-back', 'abandoned']),
      /** The result of its last step, for a repeated attempt of that step. */
      last: stepResultSchema,
      leftAside: z.array(leftAsideSchema),
      at: z.string(),
    })
    .nullable(),
});

export type MirrorState = z.infer<typeof mirrorStateSchema>;
export type FormerMirror = z.infer<typeof formerMirrorSchema>;
export type LeftAside = z.infer<typeof leftAsideSchema>;
export type InstanceRef = z.infer<typeof instanceRefSchema>;
export type StepToken = z.infer<typeof stepTokenSchema>;
export type StepResult = z.infer<typeof stepResultSchema>;
export type StepInfo = StepResult['info'];
export type MigrationState = z.infer<typeof migrationStateSchema>;
export type BindingRecord = z.infer<typeof bindingRecordSchema>;

/** The `why` of a former mirror that a rollback has parked, and that has not failed. It is data. */
export const parkedByRollback = 'rolled back';
