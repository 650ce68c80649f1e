/**
 * Finds a migration or rollout by its id. All runs of a subject have one workflow id, so only
 * Temporal's list knows a run that another has followed.
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client, WorkflowExecutionDescription } from '@temporalio/client';

import { describeWorkflow, lenientClient } from '../../activities/control/describe-workflow.ts';
import { fail } from '../../core/errors.ts';
import { idIn, noRunError, type RunSubject } from '../run-names.ts';

/** For this long after the latest run's start, the list may still lack the one before. */
const listLagMs = 5_000;
const lookMs = 250;

/** @throws `migration.not-found`, `rollout.not-found`, `run.not-found` */
export async function findRun(
  client: Client,
  subject: RunSubject,
): Promise<WorkflowExecutionDescription> {
  const { workflowId, id, text } = subject;
  const latest = await describeWorkflow(client, workflowId);
  if (latest === null) throw noRunError(subject);
  if (id === null || idIn(latest.memo) === id) return latest;
  const untilMs = Math.min(latest.startTime.getTime(), Date.now()) + listLagMs;
  for (; ; await delay(lookMs)) {
    const earlier = await listedRun(client, subject);
    if (earlier !== null) return earlier;
    if (Date.now() >= untilMs) throw fail('run.not-found', { id, subject: text });
  }
}

/** The last run to end comes first, which matters if a terminated one was started again. */
async function listedRun(
  client: Client,
  { workflowId, id }: RunSubject,
): Promise<WorkflowExecutionDescription | null> {
  const query = `WorkflowId = '${workflowId}' AND ExecutionStatus != 'ContinuedAsNew'`;
  for await (const { runId, memo } of lenientClient(client).workflow.list({ query })) {
    if (idIn(memo) !== id) continue;
    const run = await describeWorkflow(client, workflowId, runId);
    return run?.status.name === 'CONTINUED_AS_NEW' ? null : run;
  }
  return null;
}
