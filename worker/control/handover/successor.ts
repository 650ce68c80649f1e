/** Decides what becomes of a run on an earlier generation's task queue (OPS-24). Pure. */
import type { temporal } from '@temporalio/proto';
import { prettifyError, z, ZodError } from 'zod';

import { payloadValue } from '../../../activities/control/describe-workflow.ts';
import { messageOf } from '../../../core/errors.ts';
import { controlTaskQueue, earlierTaskQueues, previousTaskQueue } from '../../../core/ids.ts';
import { oneLine } from '../../../core/text/one-line.ts';
import { lockSchema, type Checkpoint } from '../../../schemas/checkpoint/checkpoint.ts';
import type { EarlierRun } from './earlier-run.ts';
import { clusterCheckpoint } from './earlier/of-cluster.ts';
import { fleetCheckpoint } from './earlier/of-fleet.ts';
import { lockCheckpoint } from './earlier/of-lock.ts';
import { migrationCheckpoint } from './earlier/of-migration.ts';
import { scheduledCheckpoint, watcherCheckpoint } from './earlier/of-schedule.ts';
import { handedOverBy } from './earlier/received-requests.ts';
import { newestCheckpoint, unhandledSignals } from './read-checkpoint.ts';

export type RunInfo = temporal.api.workflow.v1.IWorkflowExecutionInfo;

export type Successor =
  /** The run continues as new with this argument. */
  | { readonly is: 'request'; readonly request: unknown }
  /**
   * A command older than the previous release has just started the run, and the run has done
   * nothing.
   */
  | { readonly is: 'refused' }
  /** The run stays open and untouched, so that its own release can still continue it. */
  | { readonly is: 'stranded'; readonly reason: string };

/**
 * Parts come before their parents, so that no order of a new workflow goes to a workflow of an
 * earlier generation. A parent asks its parts again for the reports that it has missed.
 */
const parents: readonly string[] = ['migrateCluster', 'migrateFleet', 'scheduledFleet'];

export const ranks = parents.length + 1;

export function rankOf(type: string): number {
  return parents.indexOf(type) + 1;
}

export function successorOf(run: EarlierRun, info: RunInfo, nowMs: number): Successor {
  if (run.isUnbegun && run.isFromClient && isTooOld(run, info)) return { is: 'refused' };
  try {
    return { is: 'request', request: requestOf(run, info, nowMs) };
  } catch (error) {
    const why = error instanceof ZodError ? prettifyError(error) : messageOf(error);
    return { is: 'stranded', reason: `this release cannot read its input (${oneLine(why)})` };
  }
}

/**
 * Whether a command that is too old has started the run. Releases share a queue, so a start is
 * served if it has all of the previous release's fields.
 */
function isTooOld({ type, argument }: EarlierRun, { taskQueue }: RunInfo): boolean {
  // A watcher is never refused, because its schedule already exists.
  if (type === 'watchSchedule' || taskQueue === controlTaskQueue) return false;
  if (taskQueue !== previousTaskQueue) return true;
  const { site, resumedBy } = fields.safeParse(argument).data ?? {};
  return type.startsWith('migrate') && site === undefined && resumedBy === undefined;
}

function requestOf(run: EarlierRun, info: RunInfo, nowMs: number): unknown {
  const reader = readers[run.type];
  // A plan or a question changes nothing, and is asked again.
  if (reader === undefined) return run.argument;
  const own = newestCheckpoint(run);
  const { inbox } = waiting.parse(run.argument);
  if (own === null && (run.isUnbegun || inbox !== undefined)) {
    // The reader refuses an input that this release could not run.
    reader(run, info);
    if (!isBeforePrevious(info))
      return { ...fields.parse(run.argument), inbox: [...(inbox ?? []), ...unhandledSignals(run)] };
  }
  const checkpoint = own ?? reader(run, info);
  if ('resumedBy' in checkpoint) return { ...checkpoint, resumedBy: handedOverBy };
  if (checkpoint.kind !== 'lock') return checkpoint;
  // If the lock is handed back, the previous release reads only whether its holders are unknown.
  const isHeld = checkpoint.holders.some(({ isRejoining }) => !isRejoining);
  return { ...checkpoint, isUnsure: isHeld || nowMs < checkpoint.sureAtMs };
}

const fields = z.record(z.string(), z.unknown());

/** A run that has not begun starts as it was requested, with the signals that have arrived. */
const waiting = z.object({ inbox: lockSchema.shape.inbox.optional() });

function isBeforePrevious({ taskQueue }: RunInfo): boolean {
  return taskQueue !== previousTaskQueue && earlierTaskQueues.includes(taskQueue ?? '');
}

/** By workflow type, the reader of a run that has no checkpoint. */
const readers: Readonly<Record<string, (run: EarlierRun, info: RunInfo) => Checkpoint>> = {
  migrateReplica: migrationCheckpoint,
  migrateCluster: clusterCheckpoint,
  migrateFleet: fleetCheckpoint,
  groupLease: lockCheckpoint,
  scheduledFleet: (run, { searchAttributes }) => {
    const due = payloadValue(searchAttributes?.indexedFields?.['TemporalScheduledStartTime']);
    return scheduledCheckpoint(run, new Date(typeof due === 'string' ? due : run.startedMs));
  },
  watchSchedule: (run, { memo }) => {
    const all = Object.entries(memo?.fields ?? {});
    return watcherCheckpoint(
      run,
      Object.fromEntries(all.map(([name, one]) => [name, payloadValue(one)])),
    );
  },
};
