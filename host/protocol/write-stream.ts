/** The gRPC stream of a session's mutations. */
import type { ServerDuplexStream } from '@grpc/grpc-js';

import type { WriteRequest, WriteResponse } from '../proto/gen/storage_host.ts';
import { grpcError } from './grpc-errors.ts';
import { incoming } from './incoming-messages.ts';
import { bytesOf, WriteSession, type FindReplica } from './write-session.ts';

export async function serveWrites(
  call: ServerDuplexStream<WriteRequest, WriteResponse>,
  find: FindReplica,
): Promise<void> {
  const answers = {
    acknowledge: (sequence: bigint) => void call.write({ sequence }),
    fail: (error: unknown) => void call.emit('error', grpcError(error)),
  };
  const session = new WriteSession(answers, find);
  try {
    for await (const request of incoming(call, bytesOf)) {
      while (!session.hasRoomFor(request)) await session.answered();
      if (!session.take(request)) return;
    }
    if (await session.end()) call.end();
  } catch (error) {
    session.fail(error);
  } finally {
    session.left();
  }
}
