/** Runs a plan: a workflow that only checks, and changes nothing. */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { WorkflowFailedError, type Client, type WorkflowHandle } from '@temporalio/client';

import type { OrderSigner } from '../../control/signing/order-signer.ts';
import { fail, hasCode, QuorumshiftError, messageOf } from '../../core/errors.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import { strictTerms, type SiteTerms } from '../../core/migration/overrides.ts';
import { controlTimeoutMs, controlUnreachable, type Subject } from './workflow-calls.ts';

/**
 * How long a plan may take. A preflight reads the whole log once, which may take as long as a copy.
 */
const planTimeoutMs = 24 * 60 * 60_000;

const surveyTimeoutMs = 10 * 60_000;

/** The events of a workflow that has only been started and had its first task scheduled. */
const untakenEvents = 2;

/** The workflow, as seen through its handle. */
type Answering<Plan extends (input: never) => Promise<unknown>> = () => Promise<
  Awaited<ReturnType<Plan>>
>;

/**
 * Runs a planning workflow, and returns its result.
 * @throws `agent.unreachable`, `control.unreachable`, `key.unusable`
 */
export async function runPlan<Plan extends (input: never) => Promise<unknown>>(
  client: Client,
  request: {
    readonly workflow: string;
    readonly input: Parameters<Plan>[0];
    readonly subject: Subject;
    /** Names the machines that are queried. */
    readonly host: string;
    /** The signer that would sign the start; null if the client has no key. */
    readonly signer?: OrderSigner | null;
    /** Instead of a signer, the key of an order that exists. */
    readonly orderKey?: string | null | undefined;
    readonly site?: SiteTerms;
    readonly survey?: 'usage' | 'checks';
  },
): Promise<Awaited<ReturnType<Plan>>> {
  const { workflow, input, subject, host, signer, orderKey, survey, site = strictTerms } = request;
  const scope =
    signer === undefined ? { orderKey } : { orderKey: signer && (await signer.publicKey()) };
  const handle: WorkflowHandle<Answering<Plan>> = await client.workflow.start(workflow, {
    workflowId: `plan/${subject.workflowId}/${randomUUID()}`,
    taskQueue: controlTaskQueue,
    args: [input, { ...scope, site, isPlan: true, ...(survey && { survey }) }],
    workflowExecutionTimeout: survey ? surveyTimeoutMs : planTimeoutMs,
  });
  const given = new AbortController();
  try {
    return await Promise.race([handle.result(), untaken(handle, subject, given.signal)]);
  } catch (error) {
    // End it only now, because its end would otherwise become the result.
    if (hasCode(error, 'control.unreachable')) await handle.terminate('no control worker');
    if (error instanceof QuorumshiftError) throw error;
    const cause = error instanceof WorkflowFailedError ? error.cause : error;
    const reason = messageOf(cause);
    throw fail('agent.unreachable', { host, reason }, { cause: error });
  } finally {
    given.abort();
  }
}

/** Rejects once it is clear that no control worker takes the plan. */
async function untaken(
  handle: Pick<WorkflowHandle, 'describe'>,
  { text }: Subject,
  given: AbortSignal,
): Promise<never> {
  const waited = await delay(controlTimeoutMs, true, { signal: given }).catch(() => false);
  if (waited && (await handle.describe()).historyLength <= untakenEvents) {
    throw controlUnreachable('plan', text);
  }
  return new Promise(() => {});
}
