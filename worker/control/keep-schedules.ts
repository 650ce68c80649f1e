/**
 * Keeps a copy of each schedule in the store, and recreates those that Temporal has lost.
 *
 * The copy is the schedule as the server describes it, with its request unread. It therefore keeps
 * the signed order, and whoever created the schedule gains no signature by a recreation.
 *
 * A schedule's watcher (workflows/schedule/watch-schedule.ts) outlives its deletion. So a schedule
 * that is gone was deleted if Temporal knows its watcher, and is lost if Temporal knows neither.
 */
import { createHash, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { status } from '@grpc/grpc-js';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import proto from '@temporalio/proto';

import { readTrustedKeys } from '../../control/signing/key-directory.ts';
import { hasStatus } from '../temporal/grpc-status.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { KeptSchedule } from '../../control/store/schedule-table.ts';
import { messageOf } from '../../core/errors.ts';
import { controlTaskQueue, scheduleId, scheduleWatchWorkflowId } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { withOwnSignal } from '../temporal/own-signal.ts';
import { schedulesOf } from './move-schedules.ts';
import { scheduleKeyProblem, scheduleKeyRemedy } from './schedule-key.ts';

const { CreateScheduleRequest } = proto.temporal.api.workflowservice.v1;

/** The pause between two rounds. */
const roundMs = 10_000;

/** With many schedules the pause grows by this for each, which bounds the load on the server. */
const perScheduleMs = 100;

const callsMs = 10_000;

const hourMs = 3_600_000;

const restoredNote = 'recreated from a backup of the store, and may have been deleted since';

export interface Keeper {
  readonly client: Client;
  readonly store: ControlStore;
}

/** Runs until `signal` is aborted. @param notifies whether notifications have a recipient */
export async function keepSchedules(
  keeper: Keeper & {
    readonly notifies: boolean;
    readonly log: Log;
    readonly signal: AbortSignal;
    readonly keyDir?: string | undefined;
  },
): Promise<void> {
  const { client, store, log, signal } = keeper;
  let logged = new Set<string>();
  while (!signal.aborted) {
    const problems = new Set<string>();
    const attempt = <Result>(work: () => Promise<Result>) =>
      withOwnSignal(signal, (own) =>
        client.withAbortSignal(own, () => client.withDeadline(Date.now() + callsMs, work)),
      ).catch((error: unknown) => void problems.add(messageOf(error)));
    const kept = await attempt(() => store.schedules.list(client.options.namespace));
    const listed = kept && (await attempt(() => schedulesOf(client)));
    const copies = new Map(kept?.map((one) => [one.name, one]));
    const names = new Set(listed === undefined ? [] : [...copies.keys(), ...listed]);
    for (const name of names) {
      const copy = copies.get(name);
      await attempt(async () => {
        const isLost = await copySchedule(keeper, name, copy);
        if (isLost && copy !== undefined) await recreate(keeper, copy);
      });
    }
    const { keyDir } = keeper;
    if (kept && keyDir !== undefined)
      await attempt(() => flagRevokedKeys({ ...keeper, keyDir }, kept));
    for (const problem of signal.aborted ? [] : problems) {
      if (!logged.has(problem)) log(`schedules are not being kept: ${problem}`, {}, 'warn');
    }
    logged = problems;
    await delay(roundMs + names.size * perScheduleMs, null, { signal }).catch(() => {});
  }
}

/**
 * Brings the store's copy up to date.
 * @returns whether Temporal knows nothing of the schedule
 */
export async function copySchedule(
  { client, store }: Keeper,
  name: string,
  kept?: KeptSchedule,
): Promise<boolean> {
  const { namespace } = client.options;
  // In this order, because a creation ends with the watcher and then the declaration.
  const declared = await store.schedules.declared(name);
  const hasWatcher = await knowsWatcher(client, name);
  const described = await client.workflowService
    .describeSchedule({ namespace, scheduleId: scheduleId(name) })
    .catch((error: unknown) => {
      if (hasStatus(error, status.NOT_FOUND)) return null;
      throw error;
    });
  if (described === null) {
    if (hasWatcher && declared !== null) await store.schedules.forget(name, declared);
    if (hasWatcher) await store.schedules.remove({ namespace, name });
    return !hasWatcher;
  }
  const { schedule = null, memo = null, info } = described;
  if (memo?.fields?.['snapshot'] === undefined) return false;
  if (schedule?.state?.limitedActions === true && Number(schedule.state.remainingActions) === 0) {
    if (kept !== undefined) await store.schedules.remove({ namespace, name });
    return false;
  }
  if (!hasWatcher) await startWatcher(client, name, Number(info?.missedCatchupWindow ?? 0));
  const definition = canonicalJson(CreateScheduleRequest.create({ schedule, memo }).toJSON());
  if (kept?.definition !== definition || kept.isRestored) {
    await store.schedules.put({ namespace, name, definition });
  }
  return false;
}

/** Says so once a day for each schedule, because its next run may be far off. */
async function flagRevokedKeys(
  { store, notifies, keyDir }: Keeper & { readonly notifies: boolean; readonly keyDir: string },
  kept: readonly KeptSchedule[],
): Promise<void> {
  const keys = kept.length === 0 ? [] : await readTrustedKeys(keyDir);
  for (const { name, definition } of kept) {
    const { schedule } = CreateScheduleRequest.fromObject(JSON.parse(definition) as object);
    const problem = scheduleKeyProblem(schedule, keys);
    if (problem === null) continue;
    const [subject, text] = [
      scheduleId(name),
      `schedule ${name}: ${problem}. ${scheduleKeyRemedy}`,
    ];
    const id = `${subject}/revoked/${Math.floor(Date.now() / (24 * hourMs))}`;
    const action = 'schedule.untrusted';
    await store.audit.append({ id, by: 'quorumshift', action, subject, reason: text, digests: [] });
    if (notifies) await store.notices.put({ id, kind: 'failed', subject, text });
  }
}

async function recreate(
  { client, store, notifies }: Keeper & { readonly notifies: boolean },
  { namespace, name, definition, isRestored }: KeptSchedule,
): Promise<void> {
  const subject = scheduleId(name);
  const { schedule, memo } = CreateScheduleRequest.fromObject(JSON.parse(definition) as object);
  const edited = schedule?.action?.startWorkflow?.memo?.fields?.['settings'];
  const first = memo?.fields?.['when'];
  const when = edited
    ? defaultPayloadConverter.fromPayload<{ when?: { at?: string } }>(edited).when
    : first && defaultPayloadConverter.fromPayload<{ at?: string }>(first);
  const at = when?.at;
  const isPast = at !== undefined && Date.parse(at) <= Date.now();
  const text = isPast
    ? `Temporal has lost schedule ${name}, and its only run, at ${at}, may have been missed`
    : `Temporal has lost schedule ${name}, so it is recreated${isRestored ? ', paused' : ''}`;
  // Retries and other workers repeat neither the line nor the notification.
  const said = createHash('sha256').update(`${text}${definition}`).digest('hex').slice(0, 32);
  const id = `${subject}/lost/${said}/${Math.floor(Date.now() / hourMs)}`;
  const action = isPast ? 'schedule.drop' : 'schedule.recreate';
  await store.audit.append({ id, by: 'quorumshift', action, subject, reason: text, digests: [] });
  if (notifies) await store.notices.put({ id, kind: 'failed', subject, text });
  if (isPast || schedule == null) return store.schedules.remove({ namespace, name });
  if (isRestored) schedule.state = { ...schedule.state, paused: true, notes: restoredNote };
  const { identity } = client.options;
  const request = { namespace, scheduleId: subject, identity, requestId: randomUUID() };
  await client.workflowService
    .createSchedule({ ...request, schedule, memo: memo ?? null })
    .catch((error: unknown) => {
      if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
    });
  await startWatcher(client, name, 0);
}

async function knowsWatcher(client: Client, name: string): Promise<boolean> {
  try {
    await client.workflow.getHandle(scheduleWatchWorkflowId(name)).describe();
    return true;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
}

async function startWatcher(client: Client, schedule: string, told: number): Promise<void> {
  await client.workflow.start('watchSchedule', {
    workflowId: scheduleWatchWorkflowId(schedule),
    taskQueue: controlTaskQueue,
    args: [{ schedule, told }],
    workflowIdConflictPolicy: 'USE_EXISTING',
  });
}
