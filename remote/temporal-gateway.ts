/**
 * The operator's end of the tunnel. It makes an agent's calls with the operator's connection, so no
 * credential of Temporal reaches a server, and a server can only work on its own queues.
 */
import { setMaxListeners } from 'node:events';

import { status } from '@grpc/grpc-js';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import proto from '@temporalio/proto';

import { messageOf } from '../core/errors.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../core/ids.ts';
import { agentMethods, type OperatorCalls } from './contract.ts';

interface Request {
  readonly namespace?: string;
  readonly taskQueue?: { readonly name?: string | null } | null;
}

const messages = proto.temporal.api.workflowservice.v1;
const denied = { code: status.PERMISSION_DENIED, details: 'an agent may not make this call' };

export function temporalGateway(client: Client, host: string): OperatorCalls {
  const { workflowService, options } = client;
  const queues = [hostTaskQueue(host), hostControlTaskQueue(host)];
  let calls = new AbortController();
  return {
    async temporal({ method: name, body, timeoutMs }) {
      const method = agentMethods.find((allowed) => allowed === name);
      if (method === undefined) return denied;
      const request = messages[`${method}Request`].decode(Buffer.from(body, 'base64')) as Request;
      if (request.namespace && request.namespace !== options.namespace) return denied;
      if (request.taskQueue && !queues.includes(request.taskQueue.name ?? '')) return denied;
      const own = method.replace(/^./, (first) => first.toLowerCase());
      const send = Reflect.get(workflowService, own) as (given: Request) => Promise<never>;
      setMaxListeners(0, calls.signal);
      try {
        const answer = await client.withAbortSignal(calls.signal, () =>
          client.withDeadline(Date.now() + timeoutMs, () => send.call(workflowService, request)),
        );
        const bytes = messages[`${method}Response`].encode(answer).finish();
        return Buffer.from(bytes).toString('base64');
      } catch (error) {
        const code = isGrpcServiceError(error) ? error.code : status.UNAVAILABLE;
        return { code, details: messageOf(error) };
      }
    },
    async hangUp() {
      calls.abort();
      calls = new AbortController();
    },
  };
}
