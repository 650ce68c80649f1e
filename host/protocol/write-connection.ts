/**
 * A write connection carries a session's mutations without gRPC, whose streams and frames take
 * longer than the disk takes for an entry:
 *
 *     client  "QSW1"  u32 length  WriteRequest  u32 length  WriteRequest  …
 *     host            u32 length  WriteAnswer   u32 length  WriteAnswer   …
 *
 * Lengths are big-endian. Everything else is as on a stream of `Write`.
 */
import type { Socket } from 'node:net';

import { BinaryWriter } from '@bufbuild/protobuf/wire';

import { WriteAnswer, WriteRequest, type WriteFailure } from '../proto/gen/storage_host.ts';
import { codeKey, grpcError, retryableKey } from './grpc-errors.ts';
import { framed, MessageFrames } from './message-frames.ts';
import { invalidRequest } from './messages.ts';
import { WriteSession, type FindReplica, type WriteAnswers } from './write-session.ts';

/** The first bytes of a write connection. Those of HTTP/2 are "PRI". */
export const writePreface = Buffer.from('QSW1', 'latin1');

export interface WriteConnectionOptions {
  readonly find: FindReplica;
  /** The size limit of one request. */
  readonly maxMessageBytes: number;
}

export class WriteConnection {
  readonly #socket: Socket;
  readonly #frames: MessageFrames;
  readonly #session: WriteSession;
  #isTaking = false;
  readonly closed: Promise<void>;

  /** Serves a socket from which only the preface was read. */
  constructor(socket: Socket, { find, maxMessageBytes }: WriteConnectionOptions) {
    this.#socket = socket;
    this.#frames = new MessageFrames(maxMessageBytes);
    this.#session = new WriteSession(answersOn(socket), find);
    socket.on('data', (chunk: Buffer) => this.#received(chunk));
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#session.left();
        resolve();
      });
    });
  }

  #received(chunk: Buffer): void {
    // Data after a failure is dropped, because the client reads the response only after sending
    // everything.
    if (!this.#socket.writable) return;
    this.#frames.push(chunk);
    if (!this.#isTaking) void this.#take();
  }

  /**
   * Requests that arrived together are submitted together, so that one sync makes all of them
   * durable.
   */
  async #take(): Promise<void> {
    this.#isTaking = true;
    try {
      for (let request = this.#next(); request !== null; request = this.#next()) {
        while (!this.#session.hasRoomFor(request)) {
          this.#socket.pause();
          await this.#session.answered();
        }
        this.#session.take(request);
      }
    } catch (error) {
      this.#session.fail(error);
    }
    this.#isTaking = false;
    this.#socket.resume();
  }

  #next(): WriteRequest | null {
    const message = this.#frames.next();
    if (message === null) return null;
    try {
      return WriteRequest.decode(message);
    } catch (error) {
      throw invalidRequest(`it cannot be read: ${String(error)}`);
    }
  }
}

function answersOn(socket: Socket): WriteAnswers {
  // It keeps its memory from one answer to the next.
  const writer = new BinaryWriter();
  const send = (answer: WriteAnswer) => {
    if (!socket.writable) return;
    // The responses of one group are sent in one call.
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    socket.write(framed(WriteAnswer.encode(answer, writer).finish()));
  };
  return {
    acknowledge: (sequence) => send({ sequence, failure: undefined }),
    fail: (error) => {
      send({ sequence: 0n, failure: failureOf(error) });
      socket.end();
    },
  };
}

function failureOf(error: unknown): WriteFailure {
  const { code, details, metadata } = grpcError(error);
  return {
    status: code,
    message: details,
    code: String(metadata.get(codeKey)[0] ?? ''),
    retryable: metadata.get(retryableKey)[0] === 'true',
  };
}
