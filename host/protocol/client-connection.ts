/**
 * The HTTP/2 connection of a call. grpc-js has no public API for it, so if its internals are not as
 * expected, the connection counts as unknown.
 */
import { EventEmitter } from 'node:events';

export type ClientConnection = EventEmitter;

/** One listener for each connection, because a Raft process has many groups on one. */
const closing = new WeakMap<ClientConnection, Set<() => void>>();

export function connectionOf(call: object): ClientConnection | null {
  let found: unknown = call;
  for (const part of ['call', 'stream', 'session']) {
    if (typeof found !== 'object' || found === null) return null;
    found = Reflect.get(found, part);
  }
  return found instanceof EventEmitter ? found : null;
}

export function whenClosed(connection: ClientConnection, closed: () => void): void {
  const present = closing.get(connection);
  if (present !== undefined) {
    present.add(closed);
    return;
  }
  const all = new Set([closed]);
  closing.set(connection, all);
  connection.once('close', () => {
    for (const one of all) one();
  });
}
