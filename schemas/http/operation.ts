/** A change that was requested through the API, with its status and outcome. */
import { z } from 'zod';

import { lossNames } from '../../core/migration/losses.ts';
import { overrideNames } from '../../core/migration/overrides.ts';
import { resumedSchema, resumeFormFields } from '../situation.ts';
import { problemSchema } from './problem.ts';
import { holdSchema } from './summary.ts';

/** What all operations have in common. */
const operationFields = {
  id: z.uuid(),
  /** `migration.start`, `cluster.pause`, … */
  action: z.string(),
  /** `replica/<cluster>/<member>`, `cluster/<name>`, `fleet/<name>`, … */
  subject: z.string(),
  /** Name and id of the token that requested it. */
  by: z.string(),
  state: z.enum(['running', 'done', 'failed']),
  createdAt: z.string(),
  endedAt: z.string().nullable(),
  /** Why it failed. */
  problem: problemSchema.nullable(),
};

export const operationSchema = z
  .object({
    ...operationFields,
    result: z.unknown().describe('the operation’s result; null until it is done'),
  })
  .meta({ id: 'Operation' });

/** An operation whose result is of one kind; null until it is done. */
export function operationOf<Result extends z.ZodType>(id: string, result: Result) {
  return z.object({ ...operationFields, result: result.nullable() }).meta({ id });
}

/** The workflow has accepted a request. Its effect is in the status. */
export const acceptedSchema = z
  .object({
    /** False if this operation had arrived before. */
    fresh: z.boolean(),
    /** For a rollback: the migration is paused, and does not roll back until it is resumed. */
    paused: z.boolean().exactOptional(),
    isDurable: z
      .literal(false)
      .describe('the control store does not have it yet, so it is lost if the workflow is')
      .exactOptional(),
    migrationId: z.string().describe('the migration that has accepted it').exactOptional(),
    rolloutId: z.string().describe('the rollout that has accepted it').exactOptional(),
    continued: z
      .object({ name: z.string(), hold: holdSchema.nullable() })
      .describe('a resume has started a workflow for this interrupted run, which keeps `hold`')
      .exactOptional(),
    resumed: resumedSchema.exactOptional(),
  })
  .meta({ id: 'Accepted' });

export const steeringSchema = operationOf('SteeringOperation', acceptedSchema);

/** The reason, which is written to the audit log. */
export const reasonSchema = z.string().min(1).max(500).regex(/\S|^$/, 'must not be blank');

export const mayReasonSchema = z.strictObject({ reason: reasonSchema.exactOptional() });
export const resumeSchema = mayReasonSchema.extend(resumeFormFields);
export const mustReasonSchema = z.strictObject({ reason: reasonSchema });
export const acceptLossSchema = z.strictObject({ loss: z.enum(lossNames), reason: reasonSchema });
export const allowSchema = mayReasonSchema.extend({
  allow: z.array(z.enum(overrideNames)).min(1).max(100),
});
export const throttleSchema = z.strictObject({
  /** Null removes the limit. */
  bytesPerSecond: z.number().int().min(1).max(Number.MAX_SAFE_INTEGER).nullable(),
  reason: reasonSchema.exactOptional(),
});

export type OperationAnswer = z.infer<typeof operationSchema>;
