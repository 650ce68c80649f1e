/**
 * An activity of the control worker: it delivers a fleet's signals to its clusters, as any client
 * would. `workflows/fleet/signal-batches.ts` explains why the fleet does not send them itself.
 */
import { status } from '@grpc/grpc-js';
import { Context } from '@temporalio/activity';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';

export interface SignalToSend {
  readonly workflowId: string;
  readonly name: string;
  readonly args: readonly unknown[];
  /** A uuid. The server accepts a signal once, however often an attempt repeats it. */
  readonly requestId: string;
}

export interface SignalActivities {
  /**
   * Sends all signals concurrently, so pass at most one per workflow. Fails only if the outcome of
   * every signal is unknown.
   * @returns for each signal, whether a workflow accepted it; null if unknown, so it must be resent
   */
  sendSignals(request: { readonly signals: readonly SignalToSend[] }): Promise<(boolean | null)[]>;
}

/**
 * The fraction of an attempt's time for which an unreachable workflow may delay all results. A
 * signal sent after the attempt has ended could arrive after the next order.
 */
const sendingShare = 0.3;

/** No workflow runs under the id, or it has had as many signals as the server allows. */
const refusals: readonly status[] = [status.NOT_FOUND, status.INVALID_ARGUMENT];

export function createSignalActivities(client: Client): SignalActivities {
  return {
    async sendSignals({ signals }) {
      const deadlineMs = Date.now() + sendingShare * Context.current().info.startToCloseTimeoutMs;
      const results = await client.withDeadline(deadlineMs, () =>
        Promise.allSettled(signals.map((signal) => send(client, signal))),
      );
      const failures = results.filter((result) => result.status === 'rejected');
      if (failures.length === signals.length) throw failures[0]?.reason;
      return results.map((result) => (result.status === 'fulfilled' ? result.value : null));
    },
  };
}

async function send(client: Client, signal: SignalToSend): Promise<boolean> {
  const { namespace, identity } = client.options;
  const { workflowId, name, args, requestId } = signal;
  try {
    await client.workflowService.signalWorkflowExecution({
      namespace,
      identity,
      requestId,
      workflowExecution: { workflowId },
      signalName: name,
      input: { payloads: args.map((arg) => defaultPayloadConverter.toPayload(arg)) },
    });
    return true;
  } catch (error) {
    if (isGrpcServiceError(error) && refusals.includes(error.code)) return false;
    throw error;
  }
}
