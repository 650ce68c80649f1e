/**
 * Tracks whether the client of a replica's last session is still present, as far as the storage
 * host can tell. It is present until it closes the session, or until the connection of its last
 * call or its last stream of mutations ends.
 */
import { setTimeout } from 'node:timers/promises';

import { whenClosed, type ClientConnection } from '../protocol/client-connection.ts';

/** Several times the longest pause between a client's attempts to reconnect. */
const reconnectMs = 2000;

export class ClientPresence {
  #epoch = 0n;
  #isThere = false;
  #isConnected = false;
  readonly #createdMs = performance.now();
  #streams = 0;
  #connection: ClientConnection | null = null;

  get isThere(): boolean {
    return this.#isThere;
  }

  /** Whether the client is present, or still connected after its stream has broken. */
  get mayResume(): boolean {
    return this.#isThere || this.#isConnected;
  }

  /** Gives the client of an earlier storage host the time to resume its session. */
  async awaitReconnection(): Promise<void> {
    const leftMs = this.#createdMs + reconnectMs - performance.now();
    if (this.#epoch === 0n && leftMs > 0) await setTimeout(leftMs);
  }

  /** @param connection null if unknown */
  opened(epoch: bigint, connection: ClientConnection | null): void {
    this.#epoch = epoch;
    this.#streams = 0;
    this.#connection = null;
    this.#isConnected = false;
    this.#isThere = true;
    this.called(epoch, connection);
  }

  /** A call of the session came on this connection. */
  called(epoch: bigint, connection: ClientConnection | null): void {
    if (epoch !== this.#epoch || connection === null || connection === this.#connection) return;
    this.#connection = connection;
    this.#isThere = true;
    this.#isConnected = true;
    whenClosed(connection, () => {
      const isLast = this.#epoch === epoch && this.#connection === connection;
      if (isLast) this.#isConnected = false;
      if (isLast && this.#streams === 0) this.#isThere = false;
    });
  }

  left(): void {
    this.#isConnected = false;
    this.#isThere = false;
  }

  /** @returns to be called when the stream ends */
  streaming(epoch: bigint): () => void {
    if (epoch !== this.#epoch) return () => {};
    this.#isThere = true;
    this.#streams += 1;
    return () => {
      if (epoch !== this.#epoch) return;
      this.#streams -= 1;
      if (this.#streams === 0) this.#isThere = false;
    };
  }
}
