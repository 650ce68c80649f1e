/**
 * A client's end of a write connection, byte by byte as docs/internals/storage-host-protocol.md has
 * it.
 */
import { once } from 'node:events';
import { createConnection, type Socket } from 'node:net';

import { WriteAnswer, WriteRequest, type Mutation } from '../../../host/proto/gen/storage_host.ts';
import { replica } from './host-session.ts';

export function framedRequest(given: {
  member: string;
  epoch: bigint;
  sequence: bigint;
  mutation: Mutation;
}): Buffer {
  const { member, ...rest } = given;
  return framed(WriteRequest.encode({ replica: replica(member), ...rest }).finish());
}

export function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(message.length);
  return Buffer.concat([length, message]);
}

export class RawWriteConnection {
  readonly socket: Socket;
  readonly ended: Promise<unknown>;
  #received = Buffer.alloc(0);

  constructor(path: string) {
    this.socket = createConnection(path);
    this.ended = once(this.socket, 'end');
    this.socket.on('data', (chunk) => (this.#received = Buffer.concat([this.#received, chunk])));
  }

  /** Resolves when the bytes have left. */
  async send(bytes: Uint8Array | string): Promise<void> {
    await new Promise<void>((resolve) => this.socket.write(bytes, () => resolve()));
  }

  /** What has come so far. */
  get answers(): WriteAnswer[] {
    const answers: WriteAnswer[] = [];
    for (let at = 0; at + 4 <= this.#received.length;) {
      const end = at + 4 + this.#received.readUInt32BE(at);
      if (end > this.#received.length) break;
      answers.push(WriteAnswer.decode(this.#received.subarray(at + 4, end)));
      at = end;
    }
    return answers;
  }

  async until(count: number): Promise<void> {
    while (this.answers.length < count) await once(this.socket, 'data');
  }
}
