/** Finds and reads the runs that are open on task queues, without a worker. */
import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';
import type { temporal } from '@temporalio/proto';

import { payloadValue } from '../../../activities/control/describe-workflow.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../../../core/ids.ts';
import { hasStatus } from '../../temporal/grpc-status.ts';
import { earlierRun, type EarlierRun, type HistoryEvent } from './earlier-run.ts';
import type { RunInfo } from './successor.ts';

export interface OpenRun {
  readonly workflowId: string;
  readonly type: string;
  /** The names by which the run's parts know the run. */
  readonly names: readonly string[];
  /** A name of the run that steers this run, if there is such a run. */
  readonly parent: string | null;
}

/**
 * Describes an open run and finds its parent. A part need not be a child workflow, because it may
 * have been resumed or adopted.
 */
export function openRunOf({ execution, type, memo, parentExecution }: RunInfo): OpenRun {
  const workflowId = execution?.workflowId ?? '';
  const run = { workflowId, type: type?.name ?? '', names: [workflowId], parent: null };
  const noted = (name: string): unknown => payloadValue(memo?.fields?.[name]);
  const rollout = `rollout ${String(noted('rolloutId'))}`;
  if (run.type === 'migrateReplica')
    return { ...run, parent: clusterWorkflowId(workflowId.split('/')[1] ?? '') };
  if (run.type === 'migrateCluster') {
    const fleet = noted('fleet');
    return { ...run, parent: typeof fleet === 'string' ? fleetWorkflowId(fleet) : rollout };
  }
  if (run.type !== 'migrateFleet') return run;
  return { ...run, names: [workflowId, rollout], parent: parentExecution?.workflowId ?? null };
}

/** Lists the open runs of the queues. The list lags by a moment. */
export async function openRuns(client: Client, queues: readonly string[]): Promise<OpenRun[]> {
  const { namespace } = client.options;
  const onQueues = queues.map((queue) => `TaskQueue = "${queue}"`).join(' OR ');
  const query = `(${onQueues}) AND ExecutionStatus = "Running"`;
  const runs: OpenRun[] = [];
  let nextPageToken: Uint8Array = new Uint8Array();
  do {
    const asked = { namespace, query, nextPageToken };
    const page = await client.workflowService.listWorkflowExecutions(asked);
    runs.push(...page.executions.map(openRunOf));
    ({ nextPageToken } = page);
  } while (nextPageToken.length > 0);
  return runs;
}

export interface DescribedRun {
  readonly info: RunInfo;
  readonly hasTask: boolean;
}

/** Null unless the workflow's latest run is open on one of the queues. */
export async function describeOpen(
  { workflowService, options: { namespace } }: Client,
  workflowId: string,
  queues: readonly string[],
): Promise<DescribedRun | null> {
  const found = await workflowService
    .describeWorkflowExecution({ namespace, execution: { workflowId } })
    .catch((error: unknown) => {
      if (hasStatus(error, status.NOT_FOUND)) return null;
      throw error;
    });
  const info = found?.workflowExecutionInfo;
  const taskQueue = found?.executionConfig?.taskQueue?.name ?? '';
  if (!info || info.closeTime || !queues.includes(taskQueue)) return null;
  return { info: { ...info, taskQueue }, hasTask: Boolean(found.pendingWorkflowTask) };
}

export async function readRun(
  { workflowService, options: { namespace } }: Client,
  execution: temporal.api.common.v1.IWorkflowExecution | null | undefined,
): Promise<EarlierRun> {
  const events: HistoryEvent[] = [];
  let nextPageToken: Uint8Array = new Uint8Array();
  do {
    const asked = { namespace, execution: execution ?? null, nextPageToken };
    const page = await workflowService.getWorkflowExecutionHistory(asked);
    events.push(...(page.history?.events ?? []));
    ({ nextPageToken } = page);
  } while (nextPageToken.length > 0);
  return earlierRun(execution?.workflowId ?? '', events);
}
