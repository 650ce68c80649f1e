/** Decides what becomes of a run on an earlier generation's task queue (OPS-24). Pure. */
import type { temporal } from '@temporalio/proto';
import { ZodError, prettifyError } from 'zod';

import { payloadValue } from '../../../activities/control/describe-workflow.ts';
import { messageOf } from '../../../core/errors.ts';
import { controlTaskQueue, previousTaskQueue } from '../../../core/ids.ts';
import { oneLine } from '../../../core/text/one-line.ts';
import type { EarlierRun } from './earlier-run.ts';
import { lockRequest } from './of-lock.ts';
import { migrationRequest } from './of-migration.ts';
import { clusterRequest, fleetRequest } from './of-rollout.ts';
import { scheduledRequest, watcherRequest } from './of-schedule.ts';

export type RunInfo = temporal.api.workflow.v1.IWorkflowExecutionInfo;

export type Successor =
  /** It continues as new with this argument. */
  | { readonly is: 'request'; readonly request: unknown }
  /** A command before the previous release has just started it, and it has done nothing. */
  | { readonly is: 'refused' }
  /** It stays open and untouched, so that its own release can still continue it. */
  | { readonly is: 'stranded'; readonly reason: string };

/**
 * Parts come before their parents, so that no order of a new workflow goes to an earlier one. A
 * parent asks its parts again for the reports that it has missed.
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

/** Releases share a queue, and a start that has all of the previous release's fields is served. */
function isTooOld({ type, argument }: EarlierRun, { taskQueue }: RunInfo): boolean {
  // Its schedule exists already.
  if (type === 'watchSchedule' || taskQueue === controlTaskQueue) return false;
  if (taskQueue !== previousTaskQueue) return true;
  const { site, resumedBy } = (argument ?? {}) as { site?: unknown; resumedBy?: unknown };
  return type.startsWith('migrate') && site === undefined && resumedBy === undefined;
}

function requestOf(run: EarlierRun, info: RunInfo, nowMs: number): unknown {
  const { memo, searchAttributes, taskQueue } = info;
  switch (run.type) {
    case 'migrateReplica':
      return migrationRequest(run);
    case 'migrateCluster':
      return clusterRequest(run);
    case 'migrateFleet':
      return fleetRequest(run);
    case 'groupLease': {
      const request = lockRequest(run, nowMs);
      // When it is handed back, the previous release does not read the holders.
      const isHeld = request.handedOver?.holders.some(({ isRejoining }) => !isRejoining);
      return taskQueue === controlTaskQueue && isHeld ? { ...request, isUnsure: true } : request;
    }
    case 'scheduledFleet': {
      const due = payloadValue(searchAttributes?.indexedFields?.['TemporalScheduledStartTime']);
      return scheduledRequest(run, new Date(typeof due === 'string' ? due : run.startedMs));
    }
    case 'watchSchedule': {
      const fields = Object.entries(memo?.fields ?? {});
      return watcherRequest(
        run,
        Object.fromEntries(fields.map(([name, one]) => [name, payloadValue(one)])),
      );
    }
    default:
      // A plan or a question changes nothing, and is asked again.
      return run.argument;
  }
}
