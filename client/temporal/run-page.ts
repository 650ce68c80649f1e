/** Pages of the workflows that Temporal knows: newest first, as its visibility has them. */
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { rethrowKnownErrorTypes } from '@temporalio/client/lib/helpers';
import { defaultPayloadConverter, type Payload } from '@temporalio/common';
import { optionalTsToDate } from '@temporalio/common/time';

import { runStateByNumber, type RunState } from '../../core/temporal/run-state.ts';
import type { SearchAttributeName } from '../../core/temporal/search-attributes.ts';

type RunFilter = Exclude<RunState, 'other'> | 'closed';

export interface RunPageRequest {
  readonly limit: number;
  /** Token of the page before, from the same filters; null: the first. */
  readonly cursor: Uint8Array | null;
  /** What the workflow id begins with, after its kind. */
  readonly under?: string;
  readonly state?: RunFilter;
  /** Not of these clusters; needs the search attribute `QuorumshiftCluster`. */
  readonly notOf?: readonly string[];
}

export interface Run {
  readonly workflowId: string;
  readonly runId: string;
  readonly memo: (name: string) => string | null;
  /** Null, too, where the namespace does not have it. */
  readonly attribute: (name: SearchAttributeName) => string | null;
  readonly run: RunState;
  readonly startedAt: string;
  readonly closedAt: string | null;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next: Uint8Array | null;
}

const stateTerms: Readonly<Record<RunFilter, string>> = {
  // One that is paused, too; older servers do not know that name.
  running: 'CloseTime IS NULL',
  closed: 'CloseTime IS NOT NULL',
  completed: "ExecutionStatus = 'Completed'",
  failed: "ExecutionStatus IN ('Failed', 'TimedOut')",
  cancelled: "ExecutionStatus = 'Canceled'",
  terminated: "ExecutionStatus = 'Terminated'",
};

/** Of one type; every workflow id of it begins with `prefix`. */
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
    // A namespace that is not there, as the client's other calls say it.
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

/** The newest `limit`, page by page. */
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

/** Names hold no quote, nor anything that a query would read otherwise (core/ids.ts). */
function queryOf(request: Parameters<typeof runPage>[1]): string {
  const { type, prefix, under, state, notOf = [] } = request;
  const terms = [`WorkflowType = '${type}'`, `ExecutionStatus != 'ContinuedAsNew'`];
  if (under !== undefined) terms.push(`WorkflowId STARTS_WITH '${prefix}${under}'`);
  if (state !== undefined) terms.push(stateTerms[state]);
  if (notOf.length > 0) {
    const names = notOf.map((name) => `'${name}'`).join(', ');
    // A run without the attribute may be of any.
    terms.push(`(QuorumshiftCluster IS NULL OR QuorumshiftCluster NOT IN (${names}))`);
  }
  return terms.join(' AND ');
}

function payloadText(payload: Payload | null | undefined): string | null {
  if (payload === null || payload === undefined) return null;
  const value: unknown = defaultPayloadConverter.fromPayload(payload);
  return typeof value === 'string' ? value : null;
}
