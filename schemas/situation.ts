/** The facts of core/situation/, as the API sends them and the store and the machines keep them. */
import { z } from 'zod';

import { holdKinds } from '../core/migration/holds.ts';
import { interruptionCauses } from '../core/situation/answers.ts';

export const authoredSchema = z.object({
  by: z.string(),
  reason: z.string(),
  atMs: z.number().exactOptional(),
});

export const holdSchema = authoredSchema
  .extend({ kind: z.enum(holdKinds) })
  .meta({ id: 'Hold', description: 'a pause or a stop' });

const subject = z.string().describe('the id of its workflow');

export const accountsSchema = z
  .array(
    z.object({
      subject,
      parent: z.string().exactOptional(),
      holds: z.array(holdSchema).readonly().exactOptional(),
      abandon: authoredSchema.optional(),
      hasFailed: z.literal(true).exactOptional(),
      startedMs: z.number().exactOptional(),
      isDown: z.boolean().exactOptional(),
      ask: z.string().exactOptional(),
      start: z.enum(['repeated', 'given-up']).exactOptional(),
    }),
  )
  .meta({ id: 'Accounts', description: 'what a workflow knows; read `situation` instead' });

export const resumeFormFields = {
  ifInterrupted: z
    .boolean()
    .exactOptional()
    .describe('only continues an interrupted run, and changes nothing if it is running'),
  lift: z
    .array(z.string().max(64))
    .max(20)
    .exactOptional()
    .describe(
      'lifts only the holds with these ids, or undoes that abandon, and is refused if another one stands',
    ),
};

const standingHoldSchema = authoredSchema
  .extend({ subject, kind: z.enum([...holdKinds, 'abandoned']), id: z.string() })
  .meta({ id: 'StandingHold' });

const approval = z.string().nullable().describe('why the resume needs the role `approve`');

const factFields = {
  down: z.array(z.string()).describe('the replicas whose nodes the run has left stopped'),
  unchecked: z.array(z.string()).describe('the replicas and rollouts that could not be checked'),
  store: z.enum(['silent', 'restored']).nullable().describe('why a hold may be forgotten'),
  holds: z.array(standingHoldSchema).describe('the abandons, stops and pauses at every level'),
};

export const situationSchema = z
  .object({
    subject,
    runs: z.array(
      z.object({
        subject,
        state: z.enum(['running', 'ended', 'interrupted']),
        cause: z.enum(interruptionCauses).nullable(),
      }),
    ),
    startedMs: z.number().nullable(),
    ...factFields,
    machines: z
      .array(
        z.object({
          subject,
          localPause: authoredSchema.extend({ command: z.string() }).exactOptional(),
          failedRescue: z.object({ reason: z.string(), isRepeated: z.boolean() }).exactOptional(),
        }),
      )
      .exactOptional()
      .describe('the local pauses and the failed rescues that the machines report'),
    automatic: z.array(
      z.object({
        subject,
        action: z.enum(['continue', 'rescue', 'start-repeated', 'start-given-up']),
      }),
    ),
    next: z
      .object({ subject, ...resumeFormFields, command: z.string(), approval })
      .nullable()
      .describe('the resume that an interruption or a hold needs; it is safe to repeat'),
    approval,
  })
  .meta({ id: 'Situation', description: 'the run, its parents and its parts' });

export const resumedSchema = z
  .object({
    did: z.enum(['continued', 'resumed', 'nothing']),
    lifted: z.array(standingHoldSchema),
    ...factFields,
  })
  .meta({ id: 'Resumed', description: 'what a resume has done, and what still stands' });
