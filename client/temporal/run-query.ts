/** Queries a workflow, and says why if there is no answer. */
import { setTimeout as delay } from 'node:timers/promises';

import { status as grpcStatus } from '@grpc/grpc-js';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import proto from '@temporalio/proto';

import { authored, type Authored } from '../../core/decisions/decision.ts';
import { messageOf } from '../../core/errors.ts';
import type { Unanswered } from '../../core/view/run-view.ts';

/**
 * How often a query may fail. A query that failed is sent again, because its run may have been
 * starting or ending, or worker/temporal/early-queries.ts has failed it.
 */
const mostFailures = 3;

/** The pause before a query is repeated. */
const pauseMs = 100;

export type QueryAnswer<Status> =
  | { readonly status: Status; readonly unanswered: null }
  | { readonly status: null; readonly unanswered: Unanswered };

export interface RunQuery {
  readonly workflowId: string;
  /** By default, the latest run. */
  readonly runId?: string;
  readonly name: string;
  readonly withinMs: number;
}

export async function queryRun<Status>(
  client: Client,
  { workflowId, runId, name, withinMs }: RunQuery,
): Promise<QueryAnswer<Status>> {
  const untilMs = Date.now() + withinMs;
  for (let failures = 0; Date.now() < untilMs; await delay(pauseMs)) {
    const handle = client.workflow.getHandle(workflowId, runId);
    try {
      const ask = () => handle.query<Status>(name);
      return { status: await client.withDeadline(untilMs, ask), unanswered: null };
    } catch (error) {
      const cause = error instanceof Error && isGrpcServiceError(error.cause) ? error.cause : null;
      // The server has its own time limit, which a long wait exceeds.
      if (cause?.code === grpcStatus.DEADLINE_EXCEEDED) continue;
      const said = cause?.details ?? messageOf(error);
      // The server buffers one query for each run, and refuses others meanwhile.
      if (cause?.code === grpcStatus.RESOURCE_EXHAUSTED || isLate(said)) continue;
      failures += 1;
      if (failures >= mostFailures) return unanswered('failed', `its status query failed: ${said}`);
    }
  }
  return timedOut(withinMs);
}

/**
 * Tells whether a query's error is a timeout. The server gives up shortly before the caller's
 * deadline, in words of its own.
 */
function isLate(said: string): boolean {
  return /no poller seen|timed out|deadline exceeded/i.test(said);
}

export function timedOut(waitedMs: number): QueryAnswer<never> {
  const reason = `its status query timed out after ${waitedMs / 1000} s: the control worker is busy, or has just stopped`;
  return unanswered('timed-out', reason);
}

export function unanswered(kind: Unanswered['kind'], reason: string): QueryAnswer<never> {
  return { status: null, unanswered: { kind, reason } };
}

/** The outcome of a completed run, which needs no worker; null if its history cannot be read. */
export async function outcomeOfRun(
  client: Client,
  { workflowId, runId }: { readonly workflowId: string; readonly runId: string },
): Promise<string | null> {
  const result: unknown = await client.workflow
    .result(workflowId, runId, { followRuns: false })
    .catch(() => null);
  const hasOutcome = typeof result === 'object' && result !== null && 'outcome' in result;
  return hasOutcome && typeof result.outcome === 'string' ? result.outcome : null;
}

/** Who has terminated the run, and why; undefined if its history cannot be read. */
export async function terminationOf(
  { workflowService, options: { namespace } }: Client,
  { workflowId, runId }: { readonly workflowId: string; readonly runId: string },
): Promise<Authored | undefined> {
  const { HistoryEventFilterType: filters } = proto.temporal.api.enums.v1;
  const answer = await workflowService
    .getWorkflowExecutionHistory({
      namespace,
      execution: { workflowId, runId },
      historyEventFilterType: filters.HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT,
    })
    .catch(() => null);
  const event = answer?.history?.events?.at(-1);
  const given = event?.workflowExecutionTerminatedEventAttributes;
  if (given == null) return undefined;
  const atMs = Number(event?.eventTime?.seconds) * 1000;
  return authored({ by: given.identity ?? '', reason: given.reason ?? '' }, atMs);
}
