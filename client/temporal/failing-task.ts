/**
 * Finds out whether a running workflow is stuck because its task keeps failing (OPS-14). It changes
 * nothing, because a control worker of an earlier release fails in the same way.
 *
 * Temporal records only a task's first attempt. The SDK lets the later ones time out, so a history
 * may show no cause, and Temporal then refuses queries.
 */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import proto from '@temporalio/proto';

import { releaseOfPoller } from '../../core/ids.ts';
import { resumeCommand } from '../../core/situation/commands.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { isOlder } from '../../core/text/versions.ts';
import type { Unanswered } from '../../core/view/run-view.ts';
import { recentPollers } from './recent-pollers.ts';

const { WorkflowTaskFailedCause } = proto.temporal.api.enums.v1;

/** The attempt from which a recorded failure has repeated itself. */
const failedAttempt = 3;

/** The same if every attempt has timed out, as a few also do on a busy machine. */
const silentAttempt = 6;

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
  const attempt = run.raw.pendingWorkflowTask?.attempt ?? 0;
  const ofQuery = unanswered && mismatch.test(unanswered.reason) ? unanswered.reason : null;
  if (run.status.name !== 'RUNNING' || (attempt < failedAttempt && ofQuery === null)) return null;
  const workers = await recentPollers(client, { name: taskQueue, kind: 'workflow' });
  if (workers.length === 0) return null;
  const { failure, release } = await readTasks(client, run);
  const cause = failure ?? ofQuery;
  if (cause === null && attempt < silentAttempt) return null;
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
    // That cause only means that a signal arrived while the run was ending.
    if (
      failed &&
      failed.cause !== WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_UNHANDLED_COMMAND
    )
      failure = failed.failure?.message || failure;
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
