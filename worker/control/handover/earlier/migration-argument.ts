/** The arguments with which a migration of 0.1.0 to 0.16.0 has begun or continued. Pure. */
import { z } from 'zod';

import { lossNames } from '../../../../core/migration/losses.ts';
import { journalMarkSchema, rosterSchema } from '../../../../schemas/checkpoint/checkpoint.ts';
import { failureSchema, phaseNameSchema } from '../../../../schemas/checkpoint/kept-run.ts';
import { holdSchema } from '../../../../schemas/decision.ts';
import { migrationInputSchema } from '../../../../schemas/migration.ts';
import type { EarlierRun } from '../earlier-run.ts';
import { argumentOf, pendingSchema, termFields } from './received-requests.ts';

const flag = z.boolean().optional();
const time = z.number().nullish();

/** A decision with the further fields of its request. */
const decided = z.looseObject({ isOrdered: flag }).nullish();

export const viewSchema = z.object({
  phase: phaseNameSchema.nullable(),
  rollingBack: flag,
  generation: z.number().optional(),
  lease: z.number().optional(),
});

const choices = z.array(z.enum(lossNames)).readonly();

const soak = z.object({ startedMs: time, probedMs: time, watchedMs: time, unwatchedMs: time });

const handedOver = z.object({
  requests: z.array(pendingSchema).optional(),
  failure: z.object({ phase: phaseNameSchema, problem: failureSchema, choices }).optional(),
  soak: soak.optional(),
});

const started = z.object({
  ...termFields,
  input: migrationInputSchema,
  inputDigest: z.string(),
  searchAttributes: z.array(z.string()).optional(),
  coordinator: z.string().nullish(),
  roster: rosterSchema.optional(),
  notifies: flag,
  rescues: flag,
  holdsForWindow: flag,
  heldBy: holdSchema.optional(),
  lastSeen: journalMarkSchema.optional(),
  rollback: decided,
  /** Written by the handover to 0.16.0. */
  handedOver: handedOver.optional(),
});

const decisions = z.object({
  approval: decided,
  rollback: decided,
  forward: decided,
  acceptance: decided,
  complete: decided,
  abandon: decided,
  cancelled: flag,
});

const controls = z.object({
  paused: z.boolean(),
  holds: z.array(holdSchema).optional(),
  bytesPerSecond: z.number().nullable(),
});

const trouble = z.object({ problem: failureSchema.nullable(), choices: choices.optional() });

const running = z.object({
  view: viewSchema.nullable(),
  soak,
  rollout: z.object({ coordinator: z.string().nullable(), isMember: flag }),
  node: z.object({ roster: rosterSchema.optional() }).optional(),
});

export type EarlierMigration = z.infer<typeof started> &
  z.infer<typeof decisions> &
  Partial<z.infer<typeof controls> & z.infer<typeof trouble> & z.infer<typeof running>>;

const carried = started
  .extend({
    carried: controls.extend({
      coordinator: z.string().nullish(),
      approved: decided,
      rollbackWish: decided,
      forwardWish: decided,
      completeWish: decided,
      abandonWish: decided,
      cancelled: flag,
      soakStartedMs: time,
    }),
  })
  .transform(({ carried: state, ...request }) => ({
    ...request,
    ...state,
    approval: state.approved,
    rollback: state.rollbackWish,
    forward: state.forwardWish,
    complete: state.completeWish,
    abandon: state.abandonWish,
    soak: { startedMs: state.soakStartedMs },
  }));

const numbered = started
  .extend({ ...decisions.shape, ...controls.shape, ...trouble.shape, ...running.shape })
  .extend({ notified: z.object({}).optional() })
  .transform((state) => ({ ...state, notifies: state.notified !== undefined }));

const parted = started
  .extend({
    ...running.shape,
    hasStore: z.boolean(),
    rescue: z.object({ isDefault: z.boolean(), holdsForWindow: z.boolean() }),
    controls: controls.extend({ site: termFields.site.unwrap(), heldBy: holdSchema.optional() }),
    decided: decisions,
    trouble,
  })
  .transform((state) => ({
    ...state,
    ...state.controls,
    ...state.decided,
    ...state.trouble,
    notifies: state.hasStore,
    rescues: state.rescue.isDefault,
    holdsForWindow: state.rescue.holdsForWindow,
  }));

/** @throws if no release has written such an argument */
export function earlierMigration(run: EarlierRun): EarlierMigration {
  return argumentOf<EarlierMigration>(run, { request: started, carried, numbered, parted });
}
