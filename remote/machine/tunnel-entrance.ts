/**
 * The agent's end of the tunnel. Temporal's SDK needs a TCP address, which every local user
 * can connect to. Each call therefore needs a secret that exists only in this process's memory.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';

import { Server, ServerCredentials, status, type handleUnaryCall } from '@grpc/grpc-js';

import { messageOf } from '../../core/errors.ts';
import { agentMethods, type OperatorCalls } from '../contract.ts';

/** Longer than a poll. */
const longestCallMs = 90_000;

const asItIs = (bytes: Buffer) => bytes;

/** Callers send the secret in the header `secret`. */
export async function openEntrance(forward: OperatorCalls['temporal']) {
  const secret = randomBytes(32).toString('hex');
  const server = new Server();
  for (const method of agentMethods) {
    const handle: handleUnaryCall<Buffer, Buffer> = (call, respond) => {
      const given = Buffer.from(String(call.metadata.get('secret')[0]));
      if (given.length !== secret.length || !timingSafeEqual(given, Buffer.from(secret)))
        return respond({ code: status.UNAUTHENTICATED, details: 'only the agent may call' });
      const timeoutMs = Math.min(longestCallMs, Number(call.getDeadline()) - Date.now());
      void forward({ method, body: call.request.toString('base64'), timeoutMs }).then(
        (answer) =>
          typeof answer === 'string'
            ? respond(null, Buffer.from(answer, 'base64'))
            : respond(answer),
        (error: unknown) => respond({ code: status.UNAVAILABLE, details: messageOf(error) }),
      );
    };
    const path = `/temporal.api.workflowservice.v1.WorkflowService/${method}`;
    server.register(path, handle, asItIs, asItIs, 'unary');
  }
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  return { address: `127.0.0.1:${port}`, secret, close: () => server.forceShutdown() };
}
