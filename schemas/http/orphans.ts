/** The migrations and rollouts that have no workflow. */
import { z } from 'zod';

import { phaseNames } from '../../core/phases.ts';
import { interruptionCauses } from '../../core/view/interruption.ts';
import { replicaNameSchema } from '../migration.ts';
import { situationSchema } from '../situation.ts';
import { holdSchema } from './summary.ts';

export const orphansQuerySchema = z.strictObject({
  only: z.literal('rollouts').exactOptional().describe('lists no migration'),
});

export const orphansSchema = z
  .object({
    rollouts: z.array(
      z.object({
        workflowId: z.string().describe('`cluster/<name>` or `fleet/<name>`'),
        rolloutId: z.string(),
        cause: z.enum(interruptionCauses),
        hold: holdSchema.nullable(),
        next: z.string().describe('the command that continues it'),
        situation: situationSchema.exactOptional(),
      }),
    ),
    orphans: z.array(
      z.object({
        host: z.string(),
        replica: replicaNameSchema,
        migrationId: z.string(),
        phase: z.enum(phaseNames).nullable(),
        workflow: z.string().describe('how its workflow ended; `unknown` if Temporal has none'),
        rollout: z
          .string()
          .nullable()
          .describe('the workflow id of the rollout whose resume continues it'),
        situation: situationSchema.exactOptional().describe('if it continues alone'),
      }),
    ),
    problems: z.array(z.string()).describe('why a machine or a record was not read'),
  })
  .meta({ id: 'Orphans' });

export type Orphans = z.infer<typeof orphansSchema>;
