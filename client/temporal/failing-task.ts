/**
 * Finds out whether a running workflow is stuck because its task keeps failing (OPS-14). This
 * module changes nothing, because a control worker of an earlier release fails in the same way.
 *
 * Temporal records only a task's first attempt. The SDK lets the later ones time out, so a history
 * may show no cause, and Temporal then refuses queries. Each signal makes the next attempt a first
 * attempt again, so the attempts since the last completed task are counted. Timeouts alone prove no
 * failure, because a slow machine causes them too, so they get no advice to replace the workflow.
 */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import proto from '@temporalio/proto';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { releaseOfPoller } from '../../core/ids.ts';
import { resumeCommand } from '../../core/situation/commands.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { isOlder } from '../../core/text/versions.ts';
import type { Unanswered } from '../../core/view/run-view.ts';
import { knownPollers } from './recent-pollers.ts';

const { TimeoutType, WorkflowTaskFailedCause } = proto.temporal.api.enums.v1;

/** From this attempt on, a recorded failure counts as repeating. */
const failedAttempt = 3;

/**
 * Like `failedAttempt`, for a task whose attempts have all timed out. A few attempts also time out
 * on a busy machine.
 */
const silentAttempt = 6;

/**
 * While one run loops, the tasks of all other runs on its worker time out too. That worker has
 * ended within this time (worker/temporal/create-worker.ts).
 */
const silentMs = 75_000;

/**
 * How many of the newest events are searched for failed tasks. Signals count among these events.
 */
const newestEvents = 250;

/** How the SDK says that the code does not match the history. */
const mismatch = /nondetermin|TMPRL1100/i;

/** The SDK fails a task in these words if Temporal was too slow to send its history. */
const unfetched = /fetching history failed|premature end of stream/i;

/** The server has ended such a task itself, so the workflow's code is not at fault. */
const causesOfServer: readonly unknown[] = [
  WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_UNHANDLED_COMMAND,
  WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_FORCE_CLOSE_COMMAND,
  WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_FAILOVER_CLOSE_COMMAND,
  WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_RESET_STICKY_TASK_QUEUE,
  WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_RESET_WORKFLOW,
];

const slowRemedy =
  'Check the load and the log of the control worker, and the load of Temporal. The run continues once a task ends in time';

const causeCharacters = 300;

export interface FailingTask {
  readonly workflowId: string;
  readonly runId: string;
  readonly reason: string;
  readonly remedy: string;
  /** No failure is known, and the tasks have only timed out. */
  readonly isSlow: boolean;
  /** The release in the history, if a connected control worker is older; otherwise null. */
  readonly needsRelease: string | null;
}

/**
 * Describes a run's failing task. Null if the run's tasks do not keep failing, or no control worker
 * is connected.
 * @param unanswered the error of a query. If a run has no pending task, only a query shows that the
 *   run cannot be replayed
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
  const workers = await knownPollers(client, { name: taskQueue, kind: 'workflow' });
  if (workers.length === 0) return null;
  const { failure, release, hasEnded } = await readTasks(client, run);
  if (hasEnded) return null;
  const cause = failure ?? ofQuery;
  const isSlow = cause === null;
  if (isSlow && (attempt < silentAttempt || Date.now() < sinceMs + silentMs)) return null;
  const reason = isSlow
    ? 'its workflow task keeps timing out'
    : `its workflow task keeps failing: ${oneLine(cause).slice(0, causeCharacters)}`;
  const older = workers.filter((one) => isOlder(releaseOfPoller(one) ?? '0', release));
  if (older.length === 0) {
    const remedy = isSlow ? slowRemedy : replacement(run, client.options.namespace);
    return { workflowId, runId, reason, remedy, isSlow, needsRelease: null };
  }
  const remedy = `Upgrade the control worker ${older.join(' and ')}, because release ${release} has worked on this run. The run then continues`;
  return { workflowId, runId, reason, remedy, isSlow, needsRelease: release };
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

/**
 * Returns the number of the pending attempt since the last completed task, and when the first
 * attempt failed. The run's description may be older than its history, so the description counts
 * only if the history has a failure too.
 */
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
  if (failedMs.length === 0) return { attempt: 1, sinceMs: 0 };
  // The history has the first of the pending task's failures, but no later failure.
  const attempt = Math.max(pending, failedMs.length + Math.max(1, pending - 1));
  return { attempt, sinceMs: failedMs.at(-1) ?? 0 };
}

type ReversePage =
  proto.temporal.api.workflowservice.v1.IGetWorkflowExecutionHistoryReverseResponse;

/** A task that no worker has taken has not failed, nor has a task that the server has undone. */
function isFailedTask(event: proto.temporal.api.history.v1.IHistoryEvent): boolean {
  const { workflowTaskFailedEventAttributes: failed, workflowTaskTimedOutEventAttributes: late } =
    event;
  if (late) return late.timeoutType === TimeoutType.TIMEOUT_TYPE_START_TO_CLOSE;
  return failed != null && !causesOfServer.includes(failed.cause);
}

/** The failure since the last completed task, and the newest release that has completed a task. */
async function readTasks(
  client: Client,
  { workflowId, runId }: WorkflowExecutionDescription,
): Promise<{
  readonly failure: string | null;
  readonly release: string;
  readonly hasEnded: boolean;
}> {
  const handle = client.workflow.getHandle(workflowId, runId);
  const { events } = await handle.fetchHistory();
  let failure: string | null = null;
  let release = '0';
  for (const event of events ?? []) {
    const completed = event.workflowTaskCompletedEventAttributes;
    const failed = event.workflowTaskFailedEventAttributes;
    const by = releaseOfPoller(completed?.identity ?? '') ?? '0';
    if (isOlder(release, by)) release = by;
    if (completed) failure = null;
    const message = failed?.failure?.message ?? '';
    if (isFailedTask(event) && !unfetched.test(message)) failure = message || failure;
  }
  const present = await describeWorkflow(client, workflowId, runId);
  return { failure, release, hasEnded: present?.status.name !== 'RUNNING' };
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
