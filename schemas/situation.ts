/** The facts of core/situation/, as the API sends them and the store and the machines keep them. */
import { z } from 'zod';

import { holdKinds } from '../core/decisions/decision.ts';
import { interruptionCauses } from '../core/situation/answers.ts';
import { abandonSchema, authoredSchema, standingHoldSchema, standingSchema } from './decision.ts';

const subject = z.string().describe('the id of its workflow');

export const accountsSchema = z
  .array(
    z.object({
      subject,
      parent: z.string().exactOptional(),
      holds: z.array(standingHoldSchema).readonly().exactOptional(),
      abandon: abandonSchema.optional(),
      decided: z.array(standingSchema).readonly().exactOptional(),
      staysBack: z.string().exactOptional(),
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
      'ends only the decisions with these ids, and is refused if another pause or stop holds the run',
    ),
};

const heldSchema = authoredSchema
  .extend({ subject, kind: z.enum([...holdKinds, 'abandoned']), id: z.string() })
  .meta({ id: 'StandingHold' });

const decidedSchema = standingSchema.extend({
  command: z.string().exactOptional().describe('the resume that undoes it'),
});

const approval = z.string().nullable().describe('why the resume needs the role `approve`');

const factFields = {
  down: z.array(z.string()).describe('the replicas whose nodes the run has left stopped'),
  unchecked: z.array(z.string()).describe('the replicas and rollouts that could not be checked'),
  store: z.enum(['silent', 'restored']).nullable().describe('why a hold may be forgotten'),
  holds: z.array(heldSchema).describe('the abandons, stops and pauses at every level'),
  decided: z
    .array(decidedSchema)
    .exactOptional()
    .describe('the rollbacks and skips that people have requested at every level'),
};

export const situationSchema = z
  .object({
    subject,
    runs: z.array(
      z.object({
        subject,
        state: z.enum(['running', 'ended', 'interrupted']),
        cause: z.enum(interruptionCauses).nullable(),
        termination: authoredSchema.exactOptional().describe('as Temporal has recorded it'),
      }),
    ),
    startedMs: z.number().nullable(),
    ...factFields,
    unseen: z
      .array(z.string())
      .exactOptional()
      .describe('the replicas whose agents cannot see whether their nodes run'),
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
    lifted: z.array(heldSchema),
    undone: z.array(decidedSchema).exactOptional().describe('the rollbacks that it has ended'),
    ...factFields,
  })
  .meta({ id: 'Resumed', description: 'what a resume has done, and what still stands' });
