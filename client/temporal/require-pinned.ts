/** Checks a digest that a program has given, before a schedule comes to depend on it. */
import { randomUUID } from 'node:crypto';

import { WorkflowFailedError, type Client } from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';

import { fail } from '../../core/errors.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import type { checkPinned } from '../../workflows/questions/check-pinned.ts';
import { hasStore } from './recent-pollers.ts';
import { controlTimeoutMs } from './workflow-calls.ts';

/**
 * Refuses a digest that the control store does not have. A schedule may be created while the
 * control workers are down, and then only the digest's form is checked.
 * @throws `usage.invalid`
 */
export async function requirePinned(client: Client, snapshot: string): Promise<void> {
  if (/^[0-9a-f]{64}$/.test(snapshot) && !(await isUnknown(client, snapshot))) return;
  const reason = `"snapshot" of the schedule is not the digest of a pinned configuration: take it from a schedule or a fleet's rollout, or use HttpControlPlane's "schedules.create", which pins one`;
  throw fail('usage.invalid', { reason });
}

async function isUnknown(client: Client, snapshot: string): Promise<boolean> {
  if (!(await hasStore(client))) return false;
  try {
    await client.workflow.execute<typeof checkPinned>('checkPinned', {
      workflowId: `ask/${randomUUID()}`,
      taskQueue: controlTaskQueue,
      args: [{ snapshot }],
      workflowExecutionTimeout: controlTimeoutMs,
    });
    return false;
  } catch (error) {
    if (!(error instanceof WorkflowFailedError)) throw error;
    const cause = error.cause?.cause;
    return cause instanceof ApplicationFailure && cause.type === 'snapshot.unknown';
  }
}
