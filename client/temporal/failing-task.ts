/**
 * Finds out whether a running workflow is stuck because its task keeps failing (OPS-14). It changes
 * nothing, because a control worker of an earlier release fails in the same way.
 *
 * Temporal records only a task's first attempt. The SDK lets the later ones time out, so a history
 * may show no cause, and Temporal then refuses queries. Each signal makes the next attempt a first
 * one again, so the attempts since the last completed task are counted.
 */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import proto from '@temporalio/proto';

import { releaseOfPoller } from '../../core/ids.ts';
import { resumeCommand } from '../../core/situation/commands.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { isOlder } from '../../core/text/versions.ts';
import type { Unanswered } from '../../core/view/run-view.ts';
import { recentPollers } from './recent-pollers.ts';

const { TimeoutType, WorkflowTaskFailedCause } = proto.temporal.api.enums.v1;

/** The attempt from which a recorded failure has repeated itself. */
const failedAttempt = 3;

/** The same if every attempt has timed out, as a few also do on a busy machine. */
const silentAttempt = 6;

/**
 * While one run loops, the tasks of all others on its worker time out too. That worker has ended
 * within this time (worker/temporal/create-worker.ts).
 */
const silentMs = 75_000;

/** The newest events that are searched for failed tasks, among which are the signals. */
const newestEvents = 250;

/** How the SDK says that the code does not match the history. */
const mismatch = /nondetermin|TMPRL1100/i;

const causeCharacters = 300;

export interface FailingTask {
  readonly workflowId: string;
  readonly runId: string;
  readonly reason: string;
  readonly remedy: string;
  /** The release in the history, if a connected control worker is older; otherwise null. */
  readonly needsRelease: string | null;
}

/**
 * Null if the run's tasks do not keep failing, or no control worker is connected.
 * @param unanswered a run without a task shows only in a query that it cannot be replayed
 */
export async function failingTask(
  client: Client,
  run: WorkflowExecutionDescription,
  unanswered?: Unanswered | null,
): Promise<FailingTask | null> {
  const { workflowId, runId, taskQueue } = run;
  if (run.status.name !== 'RUNNING') return null;
  const { attempt, sinceMs } = await attemptsOf(client, run);
  const ofQuery = unanswered && mismatch.test(unanswered.reason) ? unanswered.reason : null;
  if (attempt < failedAttempt && ofQuery === null) return null;
  const workers = await recentPollers(client, { name: taskQueue, kind: 'workflow' });
  if (workers.length === 0) return null;
  const { failure, release } = await readTasks(client, run);
  const cause = failure ?? ofQuery;
  if (cause === null && (attempt < silentAttempt || Date.now() < sinceMs + silentMs)) return null;
  const reason =
    cause === null
      ? `its workflow task keeps timing out, and a control worker's log may have the cause`
      : `its workflow task keeps failing: ${oneLine(cause).slice(0, causeCharacters)}`;
  const older = workers.filter((one) => isOlder(releaseOfPoller(one) ?? '0', release));
  if (older.length === 0) {
    const remedy = replacement(run, client.options.namespace);
    return { workflowId, runId, reason, remedy, needsRelease: null };
  }
  const remedy = `Upgrade the control worker ${older.join(' and ')}, because release ${release} has worked on this run. The run then continues`;
  return { workflowId, runId, reason, remedy, needsRelease: release };
}

/** Adds the cause and the remedy to the lack of a status, if the run's task keeps failing. */
export async function explained(
  client: Client,
  run: WorkflowExecutionDescription,
  unanswered: Unanswered,
): Promise<Unanswered & { readonly remedy?: string }> {
  const failing = await failingTask(client, run, unanswered).catch(() => null);
  return failing ? { kind: 'failed', reason: failing.reason, remedy: failing.remedy } : unanswered;
}

/** Which attempt since the last completed task is pending, and when the first one failed. */
async function attemptsOf(
  { workflowService, options: { namespace } }: Client,
  { workflowId, runId, raw }: WorkflowExecutionDescription,
): Promise<{ readonly attempt: number; readonly sinceMs: number }> {
  const pending = raw.pendingWorkflowTask?.attempt ?? 0;
  const failedMs: number[] = [];
  let nextPageToken: Uint8Array | null = null;
  for (let left = pending === 0 ? 0 : newestEvents; left > 0;) {
    const asked = { namespace, execution: { workflowId, runId }, maximumPageSize: 25 };
    const page: ReversePage = await workflowService.getWorkflowExecutionHistoryReverse({
      ...asked,
      nextPageToken,
    });
    const events = page.history?.events ?? [];
    const completed = events.findIndex((one) => one.workflowTaskCompletedEventAttributes);
    const later = completed === -1 ? events : events.slice(0, completed);
    failedMs.push(
      ...later.filter(isFailedTask).map((one) => Number(one.eventTime?.seconds) * 1000),
    );
    nextPageToken = page.nextPageToken?.length ? page.nextPageToken : null;
    left = completed === -1 && nextPageToken !== null ? left - Math.max(1, events.length) : 0;
  }
  // The history has the first of the pending task's failures, but no later one.
  const attempt = Math.max(pending, failedMs.length + Math.max(1, pending - 1));
  return { attempt, sinceMs: failedMs.at(-1) ?? 0 };
}

type ReversePage =
  proto.temporal.api.workflowservice.v1.IGetWorkflowExecutionHistoryReverseResponse;

/** A task that no worker has taken has not failed, nor has one that a late signal has undone. */
function isFailedTask(event: proto.temporal.api.history.v1.IHistoryEvent): boolean {
  const { workflowTaskFailedEventAttributes: failed, workflowTaskTimedOutEventAttributes: late } =
    event;
  if (late) return late.timeoutType === TimeoutType.TIMEOUT_TYPE_START_TO_CLOSE;
  return (
    failed != null &&
    failed.cause !== WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_UNHANDLED_COMMAND
  );
}

/** The failure since the last completed task, and the newest release that has completed one. */
async function readTasks(
  client: Client,
  { workflowId, runId }: WorkflowExecutionDescription,
): Promise<{ readonly failure: string | null; readonly release: string }> {
  const { events } = await client.workflow.getHandle(workflowId, runId).fetchHistory();
  let failure: string | null = null;
  let release = '0';
  for (const event of events ?? []) {
    const completed = event.workflowTaskCompletedEventAttributes;
    const failed = event.workflowTaskFailedEventAttributes;
    const by = releaseOfPoller(completed?.identity ?? '') ?? '0';
    if (isOlder(release, by)) release = by;
    if (completed) failure = null;
    if (isFailedTask(event)) failure = failed?.failure?.message || failure;
  }
  return { failure, release };
}

function replacement(
  { workflowId, runId }: WorkflowExecutionDescription,
  namespace: string,
): string {
  const terminate = `temporal workflow terminate --namespace ${namespace} --workflow-id ${workflowId} --run-id ${runId}`;
  // The next migration that asks for a group's lock starts its workflow.
  const resume = workflowId.startsWith('group/')
    ? ''
    : `, and then "${resumeCommand(workflowId, { ifInterrupted: true })}"`;
  return `Replace the workflow, which loses no write and lifts no pause: run "${terminate}"${resume}`;
}
