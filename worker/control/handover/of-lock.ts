/**
 * Builds the request that continues a group's lock with its holders. A holder that has lost the
 * lock in a check is listed too, because the new workflow checks each one. Pure.
 */
import type {
  GroupLeaseRequest,
  LeaseAnswer,
  LeaseRequest,
  LeaseStatus,
} from '../../../workflows/messages.ts';
import type { EarlierRun, Message } from './earlier-run.ts';

type Earlier = GroupLeaseRequest & Partial<LeaseStatus> & { readonly sureAtMs?: number };

/** A lock that was lost grants nothing for this long (workflows/group/next-action.ts). */
const unsureMs = 30 * 60_000;

export function lockRequest(run: EarlierRun, nowMs: number): GroupLeaseRequest {
  const { state, carried, ...first } = run.argument as { state?: object; carried?: object };
  const earlier = { ...first, ...state, ...carried } as Earlier;
  const { holders = [], queue = [] } = earlier.handedOver ?? earlier;
  const held = new Map(holders.map((one) => [one.holder, one]));
  const waiting = new Map(queue.map((one) => [one.holder, one]));
  const hold = (request: LeaseRequest, sinceMs: number): void => {
    held.set(request.holder, { ...request, sinceMs });
    waiting.delete(request.holder);
  };
  for (const { name, given, atMs } of run.messages as Message<LeaseRequest & LeaseAnswer>[]) {
    const { holder, requestId } = given;
    if (name === 'acquireLease' && given.isRejoining === true) hold(given, atMs);
    else if (name === 'acquireLease' && held.get(holder)?.requestId !== requestId)
      waiting.set(holder, given);
    else if (name === 'releaseLease') {
      for (const all of [held, waiting])
        if (all.get(holder)?.requestId === requestId) all.delete(holder);
    } else if (name === 'leaseAnswer' && given.granted) {
      const request = [...waiting.values()].find((one) => one.requestId === requestId);
      if (request !== undefined) hold(request, atMs);
    }
  }
  const sureAtMs = earlier.sureAtMs ?? (earlier.isUnsure ? run.startedMs + unsureMs : 0);
  return {
    group: earlier.group,
    isUnsure: nowMs < sureAtMs,
    handedOver: { holders: [...held.values()], queue: [...waiting.values()] },
  };
}
