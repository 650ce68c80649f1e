/** The record of core/decisions/, as the API sends it and as the store and the machines keep it. */
import { z } from 'zod';

import { decisionKinds, holdKinds, standingKinds } from '../core/decisions/decision.ts';

export const authoredSchema = z.object({
  by: z.string(),
  reason: z.string(),
  atMs: z.number().exactOptional(),
});

const id = z.string().describe('the name by which `lift` ends it');
const subject = z.string().describe('the id of the workflow of the run that it is about');

export const holdSchema = authoredSchema
  .extend({ kind: z.enum(holdKinds), id: id.exactOptional(), subject: subject.exactOptional() })
  .meta({ id: 'Hold', description: 'a pause or a stop' });

const recordSchema = authoredSchema.extend({
  id,
  subject,
  isProvisional: z.literal(true).exactOptional(),
});

export const standingHoldSchema = recordSchema.extend({ kind: z.enum(holdKinds) });

export const abandonSchema = recordSchema.extend({ kind: z.literal('abandoned') });

export const standingSchema = recordSchema
  .extend({ kind: z.enum(standingKinds) })
  .meta({ id: 'Decision', description: 'what a person has decided; it stands until it is lifted' });

export const decisionSchema = recordSchema.extend({
  kind: z.enum(decisionKinds),
  gate: z.string().exactOptional(),
  ends: z.array(z.string()).readonly().exactOptional(),
});
