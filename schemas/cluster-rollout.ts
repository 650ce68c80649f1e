/** The input of one cluster rollout's workflow, built from inventory and policy. */
import { z } from 'zod';

import { instanceUrisSchema } from './migration.ts';
import { nameSchema, rolloutIdSchema } from './names.ts';
import { rolloutPolicySchema } from './rollout-policy.ts';

export const rolloutMemberSchema = z.strictObject({
  member: nameSchema,
  host: nameSchema,
  agentId: z.uuid().nullable(),
  /** The member's id in the group's Raft configuration. */
  raftId: z.string().min(1),
  source: instanceUrisSchema,
  /** The member's new storage. Null if its storage does not move (shape `binary`). */
  target: instanceUrisSchema.nullable(),
});

export const clusterRolloutSchema = z.strictObject({
  contractVersion: z.number().int(),
  /**
   * The rollout's id. The ids of the members' migrations consist of this id, a stage and a counter,
   * so it may take only 20 of their 32 characters.
   */
  rolloutId: rolloutIdSchema,
  cluster: nameSchema,
  members: z.array(rolloutMemberSchema).min(1),
  policy: rolloutPolicySchema,
  requestedBy: z.string().min(1),
});

export type RolloutMember = z.infer<typeof rolloutMemberSchema>;
export type ClusterRollout = z.infer<typeof clusterRolloutSchema>;
