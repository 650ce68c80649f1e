/** A proxy between a worker and Temporal, with which a test orders workflow tasks. */
import { EventEmitter, once } from 'node:events';
import {
  connect,
  createServer,
  type ClientHttp2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';

import proto from '@temporalio/proto';

const { PollWorkflowTaskQueueResponse } = proto.temporal.api.workflowservice.v1;

export type WorkflowTask = proto.temporal.api.workflowservice.v1.IPollWorkflowTaskQueueResponse;

interface Call {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
}

/** Until it is opened, no poll for a workflow task reaches the server. */
export class PollGate {
  readonly #server = createServer();
  readonly #events = new EventEmitter();
  readonly #temporal: ClientHttp2Session;
  #held: Call[] | null = [];

  constructor(address: string) {
    this.#temporal = connect(`http://${address}`).on('error', () => {});
    this.#server.on('stream', (stream: ServerHttp2Stream, headers) => {
      stream.on('error', () => {});
      const isPoll = methodOf(headers) === 'PollWorkflowTaskQueue';
      if (!isPoll || this.#held === null) return this.#forward({ stream, headers });
      this.#held.push({ stream, headers });
      this.#events.emit('held');
    });
  }

  /** @returns the address for the worker */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Gives the worker a task that the test has polled, and waits until it has responded. */
  async deliver(task: WorkflowTask): Promise<void> {
    while (this.#held?.length === 0) await once(this.#events, 'held');
    const stream = this.#held?.shift()?.stream;
    if (stream === undefined) throw new Error('the gate is open');
    const method = task.query ? 'RespondQueryTaskCompleted' : 'RespondWorkflowTaskCompleted';
    const responded = once(this.#events, method);
    const message = PollWorkflowTaskQueueResponse.encode(task).finish();
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.resume().end(Buffer.concat([prefix, message]));
    await responded;
  }

  open(): void {
    for (const call of this.#held ?? []) this.#forward(call);
    this.#held = null;
  }

  close(): void {
    this.#temporal.destroy();
    this.#server.close();
  }

  #forward({ stream, headers }: Call): void {
    if (stream.destroyed) return;
    const call = this.#temporal.request(headers).on('error', () => stream.destroy());
    let trailers: IncomingHttpHeaders = {};
    call.on('trailers', (given: IncomingHttpHeaders) => (trailers = given));
    call.on('response', (given) => {
      this.#events.emit(methodOf(headers));
      if (stream.destroyed) return;
      if ('grpc-status' in given) return stream.respond(given, { endStream: true });
      stream.respond(given, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers(trailers));
      call.pipe(stream);
    });
    stream.on('close', () => call.destroy()).pipe(call);
  }
}

function methodOf(headers: IncomingHttpHeaders): string {
  return headers[':path']?.split('/').at(-1) ?? '';
}
