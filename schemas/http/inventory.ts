/** The inventory, as the HTTP API takes and shows it. */
import { z } from 'zod';

import { instanceUrisSchema } from '../migration.ts';
import { freezeSchema } from './freeze.ts';
import { operationOf } from './operation.ts';
import { cursorSchema, dryRunSchema, limitSchema, pageOf } from './paging.ts';
import { requestSelectionSchema } from './rollout.ts';

const revision = z.number().int().min(1);

const revisionFields = { revision, digest: z.string(), at: z.string(), by: z.string() };

export const revisionSchema = z.object(revisionFields).meta({ id: 'InventoryRevision' });
export const revisionPageSchema = pageOf(revisionSchema).meta({ id: 'InventoryRevisionPage' });

export const revisionFilterSchema = z.strictObject({ limit: limitSchema, cursor: cursorSchema });

export const revisionParamsSchema = z.strictObject({
  revision: z.coerce.number().int().min(1).max(Number.MAX_SAFE_INTEGER),
});

/** An inventory with all defaults filled in. */
export const declaredInventorySchema = z
  .object({
    version: z.literal(1),
    clusters: z.array(
      z.object({
        cluster: z.string(),
        labels: z.record(z.string(), z.string()),
        members: z.array(
          z.object({
            member: z.string(),
            host: z.string(),
            agentId: z.string().nullable(),
            raftId: z.string(),
            source: instanceUrisSchema,
            process: z.string().nullable(),
          }),
        ),
      }),
    ),
  })
  .meta({ id: 'DeclaredInventory' });

export const storedInventorySchema = z
  .object({ ...revisionFields, inventory: declaredInventorySchema })
  .meta({ id: 'StoredInventory' });

/** The names of the clusters that differ between two inventories. */
export const inventoryDifferenceSchema = z
  .object({
    added: z.array(z.string()),
    removed: z.array(z.string()),
    changed: z.array(z.string()),
    reordered: z.array(z.string()).describe('in their new order; absent if none').exactOptional(),
  })
  .meta({ id: 'InventoryDifference' });

const followedScheduleSchema = z
  .object({
    schedule: z.string(),
    change: z.string().nullable().describe('such as "adds a; removes b"'),
    overrides: z.array(z.string()).describe('what its policy allows for each of its clusters'),
    problem: z.string().nullable().describe('why it stays outdated'),
  })
  .meta({ id: 'FollowedSchedule' });

export type FollowedSchedule = z.infer<typeof followedScheduleSchema>;

/** The schedules that follow the inventory and are affected. Absent if there are none. */
const schedules = z.array(followedScheduleSchema).exactOptional();

const keptSourceSchema = z
  .object({
    replica: z.string(),
    declared: instanceUrisSchema,
    to: instanceUrisSchema.describe('the source that is stored instead'),
    doubt: z.string().nullable().describe('why its machine cannot tell; null if it reports "to"'),
  })
  .meta({ id: 'KeptSource' });

export type KeptSource = z.infer<typeof keptSourceSchema>;

const clusterNames = (what: string) =>
  z.string().describe(`the clusters that may ${what}, separated by commas, or *`).exactOptional();

export const putInventoryQuerySchema = dryRunSchema.extend({
  remove: clusterNames('be removed'),
  unfreeze: clusterNames('leave a freeze'),
});

export const putInventoryOperationSchema = operationOf(
  'PutInventoryOperation',
  z.object({
    /** The stored revision. Null for a dry run. */
    revision: revisionSchema.nullable(),
    /** The difference from the previous revision. */
    difference: inventoryDifferenceSchema,
    unfrozen: z
      .array(z.object({ freeze: freezeSchema, clusters: z.array(z.string()) }))
      .describe('the clusters that leave a standing or coming freeze; absent if none')
      .exactOptional(),
    kept: z
      .array(keptSourceSchema)
      .describe('the members whose storage is not where the request says; absent if none')
      .exactOptional(),
    schedules,
  }),
);

/** A comparison with the replicas that the agents report. */
export const compareInventoryOperationSchema = operationOf(
  'CompareInventoryOperation',
  z.object({
    revision,
    /** Machines that gave no answer. */
    away: z.array(z.string()),
    /** How many of the differences contradict the inventory. */
    contradictions: z.number().int(),
    differences: z
      .array(
        z.object({
          kind: z.enum([
            'elsewhere',
            'other-machine',
            'undeclared',
            'unreadable',
            'no-record',
            'unknown',
          ]),
          replica: z.string(),
          host: z.string(),
          declared: z.string().nullable(),
          reported: z.string().nullable(),
          phase: z.string().nullable(),
          note: z.string(),
        }),
      )
      .describe('at most 1,000, with those that contradict the inventory first'),
  }),
);

export const updateInventorySchema = z.strictObject({
  selection: requestSelectionSchema.prefault({}),
});

const memberFields = { replica: z.string(), host: z.string() };

export const updateInventoryOperationSchema = operationOf(
  'UpdateInventoryOperation',
  z.object({
    /** The stored revision. Null for a dry run, and if no member has moved. */
    revision: revisionSchema.nullable(),
    schedules,
    moved: z.array(z.object({ ...memberFields, from: instanceUrisSchema, to: instanceUrisSchema })),
    /** Members whose location is uncertain. They are left unchanged. */
    unsettled: z.array(
      z.object({
        ...memberFields,
        kind: z.enum(['away', 'in-transition', 'unclear']),
        note: z.string(),
      }),
    ),
  }),
);

export const revisionDifferenceFilterSchema = z.strictObject({
  /** Defaults to the current revision. */
  to: z.coerce.number().int().min(1).max(Number.MAX_SAFE_INTEGER).exactOptional(),
});
