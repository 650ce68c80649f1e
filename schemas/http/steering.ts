/** The bodies of steering requests, by the names that `client/steering-requests.ts` gives them. */
import { z } from 'zod';

import { nameSchema } from '../names.ts';
import { approveMigrationSchema } from './migration.ts';
import {
  acceptLossSchema,
  allowSchema,
  mayReasonSchema,
  mustReasonSchema,
  resumeSchema,
  throttleSchema,
} from './operation.ts';
import {
  approveWaveSchema,
  finalizeSomeSchema,
  rollbackClusterSchema,
  skipClusterSchema,
  skipMemberSchema,
} from './rollout.ts';

export const steeringBodies = {
  plain: mayReasonSchema,
  hold: mayReasonSchema,
  resume: resumeSchema,
  fleetResume: resumeSchema.extend({
    clusters: z
      .array(nameSchema)
      .max(1000)
      .describe(
        'migrates these clusters again, although a person has rolled them back; needs approve',
      )
      .exactOptional(),
  }),
  reason: mustReasonSchema,
  overrides: allowSchema,
  rate: throttleSchema,
  proof: approveMigrationSchema,
  loss: acceptLossSchema,
  member: skipMemberSchema,
  memberOrAll: rollbackClusterSchema,
  cluster: skipClusterSchema,
  some: finalizeSomeSchema,
  wave: approveWaveSchema,
  gate: mustReasonSchema.extend({ gate: nameSchema }),
};

export type BodyName = keyof typeof steeringBodies;

export type BodyOf<Name extends BodyName> = z.output<(typeof steeringBodies)[Name]>;
