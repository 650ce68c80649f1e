/** A proxy in front of the API, which gives the next requests the faults that a test has queued. */
import { once } from 'node:events';
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

import { onTestFinished } from 'vitest';

export type Page = readonly [status: number, type: string, body: string];

/**
 * A number or a page is the proxy's own answer. After `lost` and `cut` the API has got the
 * request, and the client none or half of the response. A promise holds the request back.
 */
export type Fault = number | Page | 'reset' | 'lost' | 'cut' | Promise<unknown>;

export class FaultyProxy {
  readonly faults: Fault[] = [];
  readonly seen: IncomingMessage[] = [];
  /** The URLs whose responses have begun. */
  readonly answered: string[] = [];
  url = '';
  #isDown = false;
  readonly #server = createServer();

  static async before(api: string): Promise<FaultyProxy> {
    const proxy = new FaultyProxy();
    const server = proxy.#server.on(
      'request',
      (asked, reply) => void proxy.#pass(api, asked, reply),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    proxy.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    onTestFinished(() => server.close().closeAllConnections());
    return proxy;
  }

  /** Breaks every connection, and answers with 502 meanwhile. */
  async outage<Result>(during: () => Promise<Result>): Promise<Result> {
    this.#isDown = true;
    this.#server.closeAllConnections();
    return during().finally(() => (this.#isDown = false));
  }

  async #pass(api: string, asked: IncomingMessage, reply: ServerResponse): Promise<unknown> {
    this.seen.push(asked);
    const fault = await (this.#isDown ? 502 : this.faults.shift());
    if (typeof fault === 'number') return reply.writeHead(fault).end('<h1>proxy</h1>');
    if (Array.isArray(fault)) {
      const [status, type, body] = fault;
      return reply.writeHead(status, { 'content-type': type }).end(body);
    }
    if (fault === 'reset') return asked.socket.resetAndDestroy();
    const { url = '', method, headers } = asked;
    const passed = request(api + url, { method, headers }, (answer) => {
      reply.writeHead(answer.statusCode ?? 502, answer.headers);
      answer.once('data', () => this.answered.push(url));
      if (fault === 'lost') reply.destroy();
      else if (fault === 'cut') reply.write('{', () => reply.destroy());
      else answer.on('error', () => reply.destroy()).pipe(reply);
    });
    reply.once('close', () => passed.destroy());
    return asked.pipe(passed.on('error', () => reply.destroy()));
  }
}
