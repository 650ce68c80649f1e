/** Asks the control workers about gates, because only they have the definitions. */
import { randomUUID } from 'node:crypto';

import type { Client } from '@temporalio/client';

import type { Finding, GateCheck } from '../../activities/contract.ts';
import { fail } from '../../core/errors.ts';
import { namedGates, type GateNames } from '../../core/gates/gates.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import type { checkGates } from '../../workflows/shared/gate-calls.ts';
import { hasStore } from './recent-pollers.ts';

/** Checks the named gates. It runs their queries, but no webhook or command. */
export async function gateFindings(client: Client, check: GateCheck): Promise<Finding[]> {
  if (namedGates(check.names).length === 0) return [];
  const measured = 'no control worker with a store runs';
  const remedy = 'start "quorumshift control --config <file>"';
  const limit = 'a store worker that answers';
  const unasked: Finding = { check: 'gates', ok: false, status: 'failed', measured, limit, remedy };
  if (!(await hasStore(client))) return [unasked];
  return client.workflow
    .execute<typeof checkGates>('checkGates', {
      workflowId: `ask/${randomUUID()}`,
      taskQueue: controlTaskQueue,
      args: [check],
      workflowExecutionTimeout: 90_000,
    })
    .catch(() => [unasked]);
}

/** @throws `usage.invalid` unless the control plane defines each gate */
export async function requireGates(client: Client, names: GateNames | undefined): Promise<void> {
  const failed = (await gateFindings(client, { names, subject: null })).find(({ ok }) => !ok);
  if (failed === undefined) return;
  throw fail('usage.invalid', { reason: `${failed.check}: ${failed.measured} (${failed.remedy})` });
}
