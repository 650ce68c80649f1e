/** The requests to a rollout from before 0.17.0 that the control store may lack. Pure. */
import { z } from 'zod';

import { holdTimeOf } from '../../../../control/runs/earlier-decisions.ts';
import {
  authored,
  holdOf,
  isByPerson,
  type Hold,
  type PlainHold,
} from '../../../../core/decisions/decision.ts';
import type { InboxMessage } from '../../../../schemas/checkpoint/checkpoint.ts';
import {
  hasSucceeded,
  lastAt,
  messagesOf,
  parsed,
  type EarlierRun,
  type Message,
} from '../earlier-run.ts';
import { fromState, receivedRequests, unhandledHolds, type Received } from './received-requests.ts';
import { lineSchema, type EarlierCluster, type EarlierFleet } from './rollout-argument.ts';

type Earlier = EarlierCluster | EarlierFleet;

export function auditCalls(run: EarlierRun): Message<z.infer<typeof lineSchema>>[] {
  return parsed(lineSchema, messagesOf(run, 'call', 'audit'));
}

/**
 * The data that the handover to 0.16.0 has passed to the run, unless the run has continued as new
 * since.
 */
export function handedOverOf({ request, log }: Earlier): Earlier['request']['handedOver'] {
  return log === undefined ? request.handedOver : undefined;
}

/** The argument's requests that had not taken effect, or whose lines were not written. */
export function unwritten(run: EarlierRun, earlier: Earlier): Received[] {
  const handed = (handedOverOf(earlier)?.requests ?? []).map(({ name, given, isLogged }) => ({
    ...fromState(run, name, given),
    at: Number(!isLogged),
  }));
  const lines = (earlier.log?.lines ?? []).flatMap(({ entry: { action, by, reason }, request }) => {
    const isHold = action === 'pause' || (action === 'stop' && run.type === 'migrateFleet');
    if (!isHold && request === undefined) return [];
    const given = request?.given ?? { by, reason };
    return { ...fromState(run, request?.name ?? action, given), at: 1 };
  });
  const abandon = earlier.abandon ? [fromState(run, 'abandon', earlier.abandon)] : [];
  return [...handed, ...lines, ...abandon];
}

/** The number of the last resume's event; 0 if there was none. */
export function lastResumeAt(run: EarlierRun, earlier: Earlier): number {
  const all = [...unwritten(run, earlier), ...receivedRequests(run)];
  return lastAt(all.filter(({ name }) => name === 'resume'));
}

/** The operators' holds that no resume has followed. The store may have older holds too. */
export function standingHolds(run: EarlierRun, earlier: Earlier, subject: string): Hold[] {
  const resumedAt = lastResumeAt(run, earlier);
  const lines = auditCalls(run).map(({ given: { id = '' } }) => ({ id }));
  const received = receivedRequests(run).flatMap(({ kind, name, given, at, atMs }): PlainHold[] => {
    if (kind !== 'update' || at < resumedAt || (name !== 'pause' && name !== 'stop')) return [];
    const line = lines.find(({ id }) => id.endsWith(`/${given.operationId}`));
    const time = (line && holdTimeOf(line)) ?? given.atMs ?? atMs;
    return [{ kind: name === 'stop' ? 'stopped' : 'paused', ...authored(given, time) }];
  });
  const kept = resumedAt === 0 ? (earlier.holds ?? []).filter(isByPerson) : [];
  return [...kept, ...received]
    .map((hold) => holdOf(hold, subject))
    .concat(unhandledHolds(run, subject));
}

/**
 * Returns the requests that the store may lack. The audit log has the holds, and the stored run has
 * the other decisions since 0.12.0.
 */
export function unstored(run: EarlierRun, requests: readonly Received[]): InboxMessage[] {
  const lines = auditCalls(run).filter(hasSucceeded);
  const storedAt = lastAt(messagesOf(run, 'call', 'keepRun').filter(hasSucceeded));
  const orders = parsed(z.object({ order: z.string() }), messagesOf(run, 'sent', 'memberOrder'));
  const orderedAt = (name: string): number =>
    lastAt(orders.filter(({ given }) => given.order === name));
  const checks = messagesOf(run, 'call', 'checkFinalize');
  const refusedAt = lastAt(checks.filter(({ end }) => end?.failure && end.at < run.seenTo));
  const lastOf = (name: string): number => lastAt(requests.filter((one) => one.name === name));
  return requests.flatMap(({ kind, name, given, at, atMs }) => {
    // A fleet repeats its orders, except for a resume and an operator's finalize.
    const isUnrepeated =
      name === 'resume' ? at > run.seenTo : name === 'complete' && !given['isOfWave'];
    if (kind === 'signal' && !isUnrepeated) return [];
    const line = lines.find(
      (one) => one.at > at && one.given.action === name && one.given.by === given.by,
    );
    const isLogged = at === 0 || line !== undefined;
    const isOpen: Readonly<Record<string, boolean>> = {
      pause: !isLogged,
      stop: !isLogged,
      resume: !isLogged,
      abandon: true,
      // Other members need another approval.
      approve: at >= lastOf('amend'),
      complete:
        run.type === 'migrateFleet'
          ? (line?.end?.at ?? Infinity) > run.seenTo
          : at >= Math.max(orderedAt('complete'), refusedAt, lastOf('rollback')),
      // A fleet's rollback takes effect only after its line.
      rollback:
        (line?.at ?? at) >= storedAt &&
        (typeof given['member'] !== 'string' || at >= orderedAt('rollback')),
      skip: (line?.at ?? at) >= storedAt,
      throttle: at >= storedAt,
      amend: (line?.at ?? at) >= storedAt,
    };
    const { pauses: _counted, ...plain } = given;
    return isOpen[name] === true
      ? {
          kind: isLogged ? 'logged' : 'update',
          name,
          given: { atMs, ...plain },
        }
      : [];
  });
}
