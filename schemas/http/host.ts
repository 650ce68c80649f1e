/** Machines and their agents, as the inventory describes them and as they report themselves. */
import { z } from 'zod';

import { phaseNames } from '../../core/phases.ts';
import { instanceUrisSchema, replicaNameSchema } from '../migration.ts';
import { nameSchema } from '../names.ts';
import { findingSchema } from './migration.ts';

export const hostParamsSchema = z.strictObject({ host: nameSchema });

const agentSchema = z
  .object({
    agentId: z.string(),
    contractVersions: z.object({ min: z.number().int(), max: z.number().int() }),
    version: z.string().describe('version of the agent’s release'),
    nowMs: z.number().describe('its clock, milliseconds since 1970'),
    schemes: z.array(z.string()).exactOptional().describe('URI schemes of its backend families'),
    findings: z.array(findingSchema),
  })
  .meta({ id: 'Agent' });

const hostedReplicaSchema = z
  .object({
    replica: replicaNameSchema,
    /** Null for a directory without a record. */
    primary: z.object({ log: z.string(), parkedTag: z.string().nullable() }).nullable(),
    uris: instanceUrisSchema
      .exactOptional()
      .describe('of the primary; absent without one, and from agents of an older release'),
    phase: z.enum(phaseNames).nullable(),
    migrationId: z.string().nullable(),
    problem: z.string().nullable().describe('why its record cannot be read'),
  })
  .meta({ id: 'HostedReplica' });

export const hostSchema = z
  .object({
    host: z.string(),
    /** Null if the agent did not respond within 5 s; `problem` gives the reason. */
    agent: agentSchema.nullable(),
    problem: z.string().nullable(),
    /** The replicas in its state directory; null if the agent did not respond. */
    replicas: z.array(hostedReplicaSchema).nullable(),
    /** The replicas that the current inventory places on this machine. */
    declared: z.array(replicaNameSchema),
  })
  .meta({ id: 'Host' });

export const hostListSchema = z
  .object({
    items: z.array(
      z.object({
        host: z.string(),
        agentId: z.string().nullable().describe('the agent id that the inventory requires'),
        members: z.number().int(),
      }),
    ),
  })
  .meta({ id: 'HostList' });
