/**
 * Reads a group's lock from before 0.17.0 into a checkpoint. A holder that has lost the lock in a
 * check is listed too, because the new workflow checks each holder. Pure.
 */
import { z } from 'zod';

import {
  lockRequestSchema,
  lockSchema,
  type LockCheckpoint,
} from '../../../../schemas/checkpoint/checkpoint.ts';
import type { LeaseRequest } from '../../../../workflows/messages.ts';
import type { EarlierRun } from '../earlier-run.ts';
import { argumentOf } from './received-requests.ts';

const lists = lockSchema.pick({ holders: true, queue: true });

const started = z.object({
  group: z.string(),
  isUnsure: z.boolean().optional(),
  /** Written by the handover to 0.16.0. */
  handedOver: lists.optional(),
});

const continued = lists.extend({ group: z.string(), sureAtMs: z.number() });

type Earlier = z.infer<typeof started> & Partial<z.infer<typeof continued>>;

const release = z.object({ holder: z.string(), requestId: z.string() });
const answer = z.object({ requestId: z.string(), granted: z.boolean() });

/** A lock that was lost grants nothing for this long (workflows/group/next-action.ts). */
const unsureMs = 30 * 60_000;

/** @throws if the run's argument or a message has a shape that no release has written */
export function lockCheckpoint(run: EarlierRun): LockCheckpoint {
  const earlier = argumentOf<Earlier>(run, {
    request: started,
    carried: started.extend({ carried: lists }).transform((one) => ({ ...one, ...one.carried })),
    numbered: continued,
    parted: continued,
  });
  const { holders = [], queue = [] } = earlier.handedOver ?? earlier;
  const held = new Map(holders.map((one) => [one.holder, one]));
  const waiting = new Map(queue.map((one) => [one.holder, one]));
  const hold = (request: LeaseRequest, sinceMs: number): void => {
    held.set(request.holder, { ...request, sinceMs });
    waiting.delete(request.holder);
  };
  for (const { name, given, atMs } of run.messages) {
    if (name === 'acquireLease') {
      const request = lockRequestSchema.parse(given);
      if (request.isRejoining === true) hold(request, atMs);
      else if (held.get(request.holder)?.requestId !== request.requestId)
        waiting.set(request.holder, request);
    } else if (name === 'releaseLease') {
      const { holder, requestId } = release.parse(given);
      for (const all of [held, waiting])
        if (all.get(holder)?.requestId === requestId) all.delete(holder);
    } else if (name === 'leaseAnswer') {
      const { requestId, granted } = answer.parse(given);
      const request = [...waiting.values()].find((one) => one.requestId === requestId);
      if (granted && request !== undefined) hold(request, atMs);
    }
  }
  return {
    checkpoint: 1,
    kind: 'lock',
    inbox: [],
    group: earlier.group,
    holders: [...held.values()],
    queue: [...waiting.values()],
    sureAtMs: earlier.sureAtMs ?? (earlier.isUnsure ? run.startedMs + unsureMs : 0),
    departed: [],
  };
}
