/** The state of a member as adapters report it: a `RaftView`, checked on arrival. */
import { z } from 'zod';

import { programNames } from '../core/raft/programs.ts';
import { raftIdKey } from '../core/raft/raft-id.ts';
import type { RaftView } from '../core/raft/raft-view.ts';

const largest = (1n << 64n) - 1n;

/** u64 as decimal digits: as a JSON number it would lose digits beyond 2^53. */
const u64Schema = z
  .string()
  .regex(/^\d{1,20}$/, 'must be a string of decimal digits')
  .refine((text) => BigInt(text) <= largest, 'must be at most 2^64 - 1')
  .transform((text) => String(BigInt(text)));

/** As a Raft library writes it: a name, or an address with a port. */
const raftIdSchema = z.string().min(1).max(256);

const memberSchema = z.object({
  raftId: raftIdSchema,
  // Any other value is dropped, as an additional field is.
  name: z.string().min(1).max(64).optional().catch(undefined),
  voter: z.boolean(),
  witness: z.boolean().exactOptional(),
  healthy: z.boolean().exactOptional(),
});

/**
 * The most members that an adapter may report. That is more than any group has, and keeps a
 * workflow's messages below 10 kB.
 */
const mostMembers = 30;

/** A member's Raft state. Additional fields from an adapter are dropped. */
export const raftViewSchema: z.ZodType<RaftView> = z.object({
  program: z.enum(programNames).exactOptional(),
  raftId: raftIdSchema.exactOptional(),
  witness: z.boolean().exactOptional(),
  role: z.enum(['leader', 'follower', 'learner', 'candidate', 'unknown']),
  term: u64Schema,
  leader: raftIdSchema.nullable(),
  commitIndex: u64Schema,
  appliedIndex: u64Schema,
  lastIndex: u64Schema,
  members: z
    .array(memberSchema)
    .max(mostMembers)
    .refine(
      (members) => new Set(members.map(({ raftId }) => raftIdKey(raftId))).size === members.length,
      'must name each member once',
    ),
  changePending: z.boolean(),
  expectedVoters: z.int().min(1).exactOptional(),
});
