/**
 * The inventory: Raft groups, their members, and the members' machines. It is a YAML file that a
 * platform team writes. Reports of agents are compared with it, and never merged into it.
 */
import { z } from 'zod';

import { instanceUrisSchema } from './migration.ts';
import { nameSchema } from './names.ts';

/** No Raft group has more voters. This keeps the input of a cluster's workflow below 10 kB. */
const mostMembers = 15;

const inventoryMemberSchema = z.strictObject({
  /** Machine whose agent serves the member. */
  host: nameSchema,
  /**
   * Short form (`local:///data/a`), or the three URIs: where its state is stored before a rollout.
   */
  source: z.union([z.string().min(1), instanceUrisSchema]),
  /** The member's id in the group's Raft configuration. Defaults to the member's name. */
  raftId: z.string().min(1).max(256).exactOptional(),
  /** Members of one machine with the same process stop together: several groups in one process. */
  process: nameSchema.exactOptional(),
});

const inventoryClusterSchema = z.strictObject({
  /** Labels for selecting clusters, such as `env: production`. */
  labels: z.record(nameSchema, z.string().max(256)).default({}),
  members: z
    .record(nameSchema, inventoryMemberSchema)
    .refine((members) => Object.keys(members).length > 0, 'a cluster has at least one member')
    .refine(
      (members) => Object.keys(members).length <= mostMembers,
      `a cluster has at most ${mostMembers} members`,
    ),
});

const machineSchema = z.strictObject({
  /** The persisted uuid of its agent. If absent, any agent with the machine's name is accepted. */
  agentId: z.uuid().exactOptional(),
});

export const inventorySchema = z.strictObject({
  version: z.literal(1),
  machines: z.record(nameSchema, machineSchema).default({}),
  clusters: z.record(nameSchema, inventoryClusterSchema),
});

export type Inventory = z.infer<typeof inventorySchema>;
export type InventoryCluster = z.infer<typeof inventoryClusterSchema>;
