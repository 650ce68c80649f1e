/**
 * Reads what other clients have written to the namespace. The SDK decodes every memo that it
 * receives, so one that a payload codec has encoded would fail the whole call.
 */
import {
  Client,
  WorkflowNotFoundError,
  type WorkflowExecutionDescription,
} from '@temporalio/client';
import { defaultPayloadConverter, ValueError, type Payload } from '@temporalio/common';

/** Null if the payload is absent, or cannot be decoded. */
export function payloadValue(payload: Payload | null | undefined): unknown {
  try {
    return payload ? defaultPayloadConverter.fromPayload(payload) : null;
  } catch {
    return null;
  }
}

export function isUndecodable(error: unknown): error is Error {
  return error instanceof ValueError || error instanceof SyntaxError;
}

/** A client on the same connection, which reads an undecodable payload as null. */
export function lenientClient({ connection, options: { namespace } }: Client): Client {
  const codec = {
    encode: async (payloads: Payload[]) => payloads,
    decode: async (payloads: Payload[]) =>
      payloads.map((payload) => defaultPayloadConverter.toPayload(payloadValue(payload))),
  };
  return new Client({ connection, namespace, dataConverter: { payloadCodecs: [codec] } });
}

/** Describes a workflow's run, by default the latest. Null if the server knows none. */
export async function describeWorkflow(
  client: Client,
  workflowId: string,
  runId?: string,
): Promise<WorkflowExecutionDescription | null> {
  try {
    return await client.workflow.getHandle(workflowId, runId).describe();
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return null;
    if (!isUndecodable(error)) throw error;
    return lenientClient(client).workflow.getHandle(workflowId, runId).describe();
  }
}
