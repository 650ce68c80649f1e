import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { leftMs } from '../../cli/options/temporal-address.ts';
import { runCli } from './run-cli.ts';

describe('a server that is away is reported at once, not waited for', () => {
  let mute: Server;
  let closedPort: number;

  beforeAll(async () => {
    // It takes connections and never answers, as a process that hangs does.
    mute = await listening();
    const closed = await listening();
    closedPort = portOf(closed);
    closed.close();
    await once(closed, 'close');
  });

  afterAll(() => mute.close());

  test.each([
    ['temporal.unavailable', 'nobody listens', () => closedPort, 'nothing listens there'],
    ['temporal.unavailable', 'it hangs', () => portOf(mute), /no answer within [\d.]+ s/],
    ['api.unreachable', 'nobody listens', () => closedPort, 'ECONNREFUSED'],
    ['api.unreachable', 'it hangs', () => portOf(mute), /no answer within [\d.]+ s/],
  ])('%s: %s', async (code, _why, port, reason) => {
    const address = `127.0.0.1:${port()}`;
    const env = code.startsWith('api')
      ? { QUORUMSHIFT_API: `http://${address}` }
      : { TEMPORAL_ADDRESS: address };
    for (const watch of [[], ['--watch']]) {
      const { stderr } = await runCli(['status', 'kv/n1', ...watch], { env });
      expect(stderr).toContain(`error [${code}]`);
      expect(stderr).toMatch(reason);
    }
  });
});

test.each([
  { why: 'at rest', load: 0.1, sinceStartMs: 400, left: 1_500 },
  { why: 'that loads the command slowly', load: 1.9, sinceStartMs: 1_000, left: 900 },
  { why: 'with more to do than processors', load: 15, sinceStartMs: 3_000, left: 10_000 },
])('a server on a machine $why has $left ms to answer', ({ left, ...machine }) => {
  expect(leftMs({ ...machine, processors: 2 })).toBe(left);
});

async function listening(): Promise<Server> {
  const server = createServer();
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

function portOf(server: Server): number {
  const address = server.address();
  if (address === null || typeof address === 'string') throw new TypeError('no TCP address');
  return address.port;
}
