/**
 * Pages of the workflows that Temporal knows, from its visibility store. That store has one order:
 * running workflows first, the newest first, and then the others, the last to end first.
 */
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { rethrowKnownErrorTypes } from '@temporalio/client/lib/helpers';
import type { Payload } from '@temporalio/common';
import { optionalTsToDate } from '@temporalio/common/time';
import pLimit from 'p-limit';

import { payloadValue } from '../../activities/control/describe-workflow.ts';
import { runStateByNumber, type RunState } from '../../core/temporal/run-state.ts';
import type { SearchAttributeName } from '../../core/temporal/search-attributes.ts';
import { outcomeOfRun } from './run-query.ts';

type RunFilter = Exclude<RunState, 'other'> | 'closed';

export interface RunPageRequest {
  readonly limit: number;
  /** The token of the previous page, with the same filters; null for the first page. */
  readonly cursor: Uint8Array | null;
  /** The prefix of the workflow id, after its kind. */
  readonly under?: string;
  readonly state?: RunFilter;
  /** Excludes these clusters. Requires the search attribute `QuorumshiftCluster`. */
  readonly notOf?: readonly string[];
}

export interface Run {
  readonly workflowId: string;
  readonly runId: string;
  readonly memo: (name: string) => string | null;
  /** Reads a search attribute. Null if the run or the namespace does not have it. */
  readonly attribute: (name: SearchAttributeName) => string | null;
  readonly run: RunState;
  readonly startedAt: string;
  readonly closedAt: string | null;
}

/** What every list says of a run. */
export interface ListedRun {
  readonly run: RunState;
  readonly startedAt: string;
  readonly closedAt: string | null;
  /** How the run has ended. Null while it runs, and if it failed or was terminated. */
  readonly outcome?: string | null;
  /** While it runs: its stage, or `waiting-<kind>`. Null without search attributes. */
  readonly state?: string | null;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next: Uint8Array | null;
}

const stateTerms: Readonly<Record<RunFilter, string>> = {
  // Includes paused workflows. Older servers do not know that status name.
  running: 'CloseTime IS NULL',
  closed: 'CloseTime IS NOT NULL',
  completed: "ExecutionStatus = 'Completed'",
  failed: "ExecutionStatus IN ('Failed', 'TimedOut')",
  cancelled: "ExecutionStatus = 'Canceled'",
  terminated: "ExecutionStatus = 'Terminated'",
};

/** Lists one workflow type, all of whose ids begin with `prefix`. */
export async function runPage(
  client: Client,
  request: RunPageRequest & { readonly type: string; readonly prefix: string },
): Promise<Page<Run>> {
  const asked = client.workflowService.listWorkflowExecutions({
    namespace: client.options.namespace,
    pageSize: request.limit,
    query: queryOf(request),
    ...(request.cursor !== null && { nextPageToken: request.cursor }),
  });
  const { executions, nextPageToken } = await asked.catch((error: unknown) => {
    // Report a missing namespace as the client's other calls do.
    if (isGrpcServiceError(error)) rethrowKnownErrorTypes(error);
    throw error;
  });
  const items = (executions ?? []).map((seen) => ({
    workflowId: seen.execution?.workflowId ?? '',
    runId: seen.execution?.runId ?? '',
    memo: (name: string) => payloadText(seen.memo?.fields?.[name]),
    attribute: (name: SearchAttributeName) =>
      payloadText(seen.searchAttributes?.indexedFields?.[name]),
    run: runStateByNumber(seen.status),
    startedAt: optionalTsToDate(seen.startTime)?.toISOString() ?? '',
    closedAt: optionalTsToDate(seen.closeTime)?.toISOString() ?? null,
  }));
  const more = nextPageToken !== null && nextPageToken !== undefined && nextPageToken.length > 0;
  return { items, next: more ? nextPageToken : null };
}

/** Results that are read at once. */
const readAtOnce = 16;

/** A page of runs with their outcomes. @param nameOf the fields that identify a run */
export async function listedPage<Name>(
  client: Client,
  request: Parameters<typeof runPage>[1],
  nameOf: (run: Run) => Name,
): Promise<Page<Name & ListedRun>> {
  const { items, next } = await runPage(client, request);
  const listed = await pLimit(readAtOnce).map(items, async (seen) => {
    const { run, startedAt, closedAt } = seen;
    const outcome = run === 'completed' ? await outcomeOfRun(client, seen) : null;
    const state = run === 'running' ? seen.attribute('QuorumshiftState') : null;
    return { ...nameOf(seen), run, startedAt, closedAt, outcome, state };
  });
  return { items: listed, next };
}

/** Collects the first `limit` items, page by page. */
export async function allOf<Item>(
  limit: number,
  pageOf: (request: RunPageRequest) => Promise<Page<Item>>,
): Promise<Item[]> {
  const found: Item[] = [];
  let cursor: Uint8Array | null = null;
  do {
    const page: Page<Item> = await pageOf({ limit: limit - found.length, cursor });
    found.push(...page.items);
    cursor = page.next;
  } while (cursor !== null && found.length < limit);
  return found;
}

/**
 * Builds the visibility query for a request. Names contain no quotes or other characters that are
 * special in a query (core/ids.ts).
 */
function queryOf(request: Parameters<typeof runPage>[1]): string {
  const { type, prefix, under, state, notOf = [] } = request;
  const terms = [`WorkflowType = '${type}'`, `ExecutionStatus != 'ContinuedAsNew'`];
  if (under !== undefined) terms.push(`WorkflowId STARTS_WITH '${prefix}${under}'`);
  if (state !== undefined) terms.push(stateTerms[state]);
  if (notOf.length > 0) {
    const names = notOf.map((name) => `'${name}'`).join(', ');
    // A run without the attribute may belong to any cluster.
    terms.push(`(QuorumshiftCluster IS NULL OR QuorumshiftCluster NOT IN (${names}))`);
  }
  return terms.join(' AND ');
}

function payloadText(payload: Payload | null | undefined): string | null {
  const value = payloadValue(payload);
  return typeof value === 'string' ? value : null;
}
