/** The storage host's unix sockets. They are no files here: `grpc.ts` knows who listens. */
import { EventEmitter } from 'node:events';

import type { Server } from './grpc.ts';

export async function chmod(): Promise<void> {}

export async function rm(): Promise<void> {}

/** A host that starts finds no other one. */
export function createConnection(): EventEmitter {
  const connection = new EventEmitter();
  const error = Object.assign(new Error('no socket'), { code: 'ENOENT' });
  queueMicrotask(() => connection.emit('error', error));
  return connection;
}

/** Takes gRPC calls only, and no write connections. */
export class ClientListener {
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  async listen(path: string): Promise<void> {
    this.#server.bindAsync(`unix:${path}`, null, () => {});
  }

  close(): void {}

  end(): void {}
}
