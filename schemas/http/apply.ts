/** A request to apply a fleet's file, and the changes that the apply makes (OPS-26). */
import { z } from 'zod';

import { freezeWaitSchema } from './freeze.ts';
import { operationOf } from './operation.ts';
import { dryRunSchema } from './paging.ts';
import { differencesSchema, schedulePlanSchema } from './schedule.ts';

export const applyQuerySchema = dryRunSchema.extend({
  prune: z
    .enum(['true', 'false'])
    .default('false')
    .describe('also delete what an earlier apply has declared, and this file does not'),
  allowEmpty: z
    .enum(['true', 'false'])
    .default('false')
    .describe('prune even if the file declares no schedule, or no cluster'),
});

export const applySchema = z
  .strictObject({
    content: z.string().describe('the text of the file, in YAML or JSON'),
    file: z.string().min(1).max(1000).exactOptional().describe('its name, for messages'),
  })
  .meta({ id: 'Apply' });

const changeSchema = z
  .object({
    action: z
      .enum(['create', 'update', 'delete', 'adopt'])
      .describe('adopt: it is as declared already, and a later prune may delete it'),
    kind: z.enum(['cluster', 'inventory', 'schedule', 'freeze']),
    name: z.string().describe('empty for the inventory, whose order changes'),
    text: z.string().exactOptional().describe('what it is, if it has no differences'),
    differences: differencesSchema,
    plan: schedulePlanSchema.exactOptional(),
  })
  .meta({ id: 'AppliedChange' });

const appliedSchema = z
  .object({
    changes: z.array(changeSchema).describe('in their order; empty if all is as declared'),
    notes: z.array(z.string()).describe('what is kept or ignored, although the file differs'),
    warnings: z.array(z.string()).describe('the schedules that cannot follow the inventory'),
    freezing: freezeWaitSchema
      .extend({ ids: z.array(z.string()) })
      .exactOptional()
      .describe('the declared freezes, if one of them is not in effect yet'),
  })
  .meta({ id: 'Applied' });

export const applyOperationSchema = operationOf('ApplyOperation', appliedSchema);

export type Applied = z.infer<typeof appliedSchema>;
export type AppliedChange = z.infer<typeof changeSchema>;
