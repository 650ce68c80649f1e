/**
 * Reads the newest checkpoint of a run that keeps one in its history, as every release since 0.17.0
 * does (workflows/shared/checkpoint.ts). This module knows nothing of a workflow's code, so a new
 * generation needs no change here. Pure.
 */
import { z } from 'zod';

import { without } from '../../../core/without.ts';
import {
  checkpointSchema,
  markSchema,
  type Checkpoint,
  type InboxMessage,
} from '../../../schemas/checkpoint/checkpoint.ts';
import { messagesOf, parsed, type EarlierRun } from './earlier-run.ts';

const fields = z.record(z.string(), z.unknown());

/**
 * Null if the run has no checkpoint.
 * @throws if this release does not know the checkpoint's format
 */
export function newestCheckpoint(run: EarlierRun): Checkpoint | null {
  const argument = fields.parse(run.argument);
  let newest = 'checkpoint' in argument ? argument : {};
  for (const { given } of parsed(markSchema, messagesOf(run, 'local', 'markCheckpoint')))
    newest = { ...without(newest, given.removed), ...given.changed };
  if (!('checkpoint' in newest)) return null;
  const checkpoint = checkpointSchema.parse(newest);
  const known = 'operationIds' in checkpoint ? checkpoint.operationIds : [];
  return { ...checkpoint, inbox: [...checkpoint.inbox, ...missedBy(run, known)] };
}

const identified = z.object({ operationId: z.string() });

/** A checkpoint remembers the ids of more requests than this. */
const recentRequests = 100;

/** The updates whose marks were not written yet, and the signals that no code has handled. */
function missedBy(run: EarlierRun, known: readonly string[]): InboxMessage[] {
  const requests = run.messages.flatMap((one) => {
    const isReceived = one.kind === 'update' || one.kind === 'signal';
    const { operationId } = (isReceived && identified.safeParse(one.given).data) || {};
    return operationId === undefined ? [] : { ...one, operationId };
  });
  const updates = requests
    .slice(-recentRequests)
    .filter(({ kind, operationId }) => kind === 'update' && !known.includes(operationId))
    .map(({ name, given }) => ({ kind: 'update' as const, name, given }));
  return [...updates, ...unhandledSignals(run)];
}

/**
 * The signals that need not be passed on. A parent asks its parts for new reports, and the other
 * signals are repeated or only cause a task.
 */
const needless: readonly string[] = ['memberReport', 'clusterReport', 'leaseAnswer', 'handOver'];

/** A rollout gives these permissions again, after a new check of the group. */
const permission = z.object({ order: z.enum(['begin', 'approveCutover']) });

export function unhandledSignals(run: EarlierRun): InboxMessage[] {
  return messagesOf(run, 'signal')
    .filter(({ at, name }) => at > run.seenTo && !needless.includes(name))
    .filter(({ given }) => !permission.safeParse(given).success)
    .map(({ name, given }) => ({ kind: 'signal', name, given }));
}
