/** As much of `@grpc/grpc-js` as the storage host and its clients use, on virtual time. */
import { Duplex } from 'node:stream';

import { Metadata, status, type MethodDefinition } from '@grpc/grpc-js';

import { World } from '../world.ts';

export { Client, Metadata } from '@grpc/grpc-js';

type Method = MethodDefinition<unknown, unknown>;
type Answer = (error: unknown, response?: unknown) => void;
type Handler = (call: Call, answer: Answer) => void;

export const credentials = { createInsecure: () => null };
export const ServerCredentials = { ...credentials };

/** The servers of each simulation, by their addresses. */
const listening = new WeakMap<World, Map<string, Server>>();

/** One end of a call. */
class Call extends Duplex {
  request: unknown;
  cancelled = false;
  cancel: () => void = () => {};

  constructor(send: (message: unknown) => void) {
    super({
      objectMode: true,
      autoDestroy: false,
      read: () => {},
      write: (message, _encoding, done) => (send(message), done()),
      final: (done) => (send(null), done()),
    });
  }
}

export class Server {
  readonly handlers = new Map<string, Handler | undefined>();
  /** Each breaks a call that is under way. */
  readonly calls = new Set<() => void>();
  isDown = false;

  addService(service: Record<string, Method>, handlers: Record<string, Handler>): void {
    for (const [name, { path }] of Object.entries(service)) this.handlers.set(path, handlers[name]);
  }

  bindAsync(address: string, _credentials: null, bound: (error: null) => void): void {
    const servers = listening.get(World.current) ?? new Map<string, Server>();
    listening.set(World.current, servers.set(address, this));
    bound(null);
  }

  /** A simulated host only ends by being killed, so no call is finished. */
  tryShutdown(ended: () => void): void {
    this.forceShutdown();
    ended();
  }

  forceShutdown(): void {
    this.isDown = true;
    for (const breakCall of this.calls) breakCall();
  }
}

export function makeGenericClientConstructor(service: Record<string, Method>) {
  return function Client(this: Record<string, unknown>, address: string) {
    this['close'] = () => {};
    for (const [name, method] of Object.entries(service)) {
      this[name] = (...given: unknown[]) => {
        const request = method.requestStream ? undefined : given.shift();
        return begin({ address, method, request, answer: given[0] as Answer | undefined });
      };
    }
  };
}

interface Asked {
  readonly address: string;
  readonly method: Method;
  readonly request: unknown;
  /** Absent where the answer is a stream. */
  readonly answer: Answer | undefined;
}

/** @returns the client's end. Messages keep their order, and are encoded as on the wire. */
function begin({ address, method, request, answer }: Asked): Call {
  const world = World.current;
  const latencyMs = world.between(0, 3);
  const later = (work: () => unknown) => void world.after(latencyMs, work);
  const sent = (one: unknown) => one && method.requestDeserialize(method.requestSerialize(one));
  const got = (one: unknown) => one && method.responseDeserialize(method.responseSerialize(one));
  const server = listening.get(world)?.get(address);
  let isOver = false;
  const end: Answer = (error, response) => {
    if (isOver) return;
    isOver = true;
    server?.calls.delete(drop);
    later(() => {
      if (answer !== undefined) answer(error, got(response));
      else if (error === null) client.push(null);
      else client.emit('error', error);
    });
  };
  const abort = (code: status, details: string) => {
    if (isOver) return;
    end(Object.assign(new Error(details), { code, details, metadata: new Metadata() }));
    later(() => Object.assign(served, { cancelled: true }).emit('cancelled'));
  };
  const drop = () => abort(status.UNAVAILABLE, 'Connection dropped');
  const client = new Call((message) => later(() => served.push(sent(message))));
  const served: Call = new Call((message) => {
    if (message === null) end(null);
    else if (!isOver) later(() => client.push(got(message)));
  }).on('error', end);
  client.cancel = () => abort(status.CANCELLED, 'Cancelled on client');
  served.request = sent(request);
  later(() => {
    if (server === undefined || server.isDown) return drop();
    if (!isOver) server.calls.add(drop);
    return server.handlers.get(method.path)?.(served, end);
  });
  return client;
}
