/**
 * The socket of the storage host's clients: gRPC, and write connections. The first bytes of a
 * connection say which it is.
 */
import { createServer, type Server as SocketServer, type Socket } from 'node:net';

import { ServerCredentials, type Server } from '@grpc/grpc-js';

import type { HostActivity } from '../metrics/host-activity.ts';
import { WriteConnection, writePreface, type WriteConnectionOptions } from './write-connection.ts';

export interface ClientListenerOptions extends WriteConnectionOptions {
  readonly activity: HostActivity;
}

export class ClientListener {
  readonly #server: SocketServer;
  /** All sockets except those that gRPC has taken over. */
  readonly #sockets = new Set<Socket>();

  constructor(grpc: Server, options: ClientListenerOptions) {
    const calls = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    this.#server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
      // 'close' follows, and says the same.
      socket.on('error', () => {});
      whenBegun(socket, (isWrites) => {
        if (isWrites) {
          const { closed } = new WriteConnection(socket, options);
          void options.activity.duringWrites(() => closed);
          return;
        }
        this.#sockets.delete(socket);
        calls.injectConnection(socket);
      });
    });
  }

  async listen(path: string): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject).listen(path, () => resolve());
    });
  }

  /** Accepts no more connections. */
  close(): void {
    this.#server.close();
  }

  /** Ends the write connections, once their pending responses have been sent. */
  end(): void {
    for (const socket of this.#sockets) socket.destroySoon();
  }
}

/** Reads the preface of a write connection. For any other connection, leaves all bytes unread. */
function whenBegun(socket: Socket, begun: (isWrites: boolean) => void): void {
  const look = () => {
    const first = socket.read(writePreface.length) as Buffer | null;
    if (first === null) return;
    socket.off('readable', look);
    const isWrites = first.equals(writePreface);
    if (!isWrites) socket.unshift(first);
    begun(isWrites);
  };
  socket.on('readable', look);
}
