/** The process says that it is alive whatever else it has to do. */
import { connect, type Socket } from 'node:net';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { limits } from '../../api/limits.ts';
import { eventually } from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';

const clusters = 20_000;
const membersOfEach = 3;
const machines = 2_000;

describe.skipIf(missing('temporal'))('a busy server', () => {
  let api: ApiProcess;

  beforeAll(async () => {
    api = await ApiProcess.start(await sharedTemporal());
  });

  afterAll(() => api.close());

  test('answers /healthz while the maximum number of requests wait for their bodies', async () => {
    const tokens = [await api.token('operate'), await api.token('operate')];
    const sockets = Array.from({ length: limits.requests }, (_, i) =>
      unfinished(api.url, tokens[i % 2] ?? ''),
    );
    try {
      await eventually('it to be full', async () => (await api.get('/v1/hosts')).status === 503);
      expect((await api.get('/healthz', { token: null })).status).toBe(200);
    } finally {
      for (const socket of sockets) socket.destroy();
    }
  });

  test('answers /healthz while it reads an inventory of 60,000 members', async () => {
    const body = JSON.stringify(largeInventory());
    const { result, longestMs, totalMs } = await whileAsking(api, async () => {
      const { body: operation } = await api.change('PUT', '/v1/inventory', { body });
      expect((await api.get('/v1/inventory')).status).toBe(200);
      return (await api.ended(operation.id)).result;
    });
    expect(result).toMatchObject({ revision: { revision: 1 } });
    // A server that reads by itself answers when it has read.
    expect(longestMs).toBeLessThan(totalMs / 3);
  });
});

/** A request whose body does not come. */
function unfinished(url: string, token: string): Socket {
  const { hostname, port } = new URL(url);
  const socket = connect({ port: Number(port), host: hostname });
  const head = [
    'POST /v1/plans HTTP/1.1',
    `host: ${hostname}`,
    `authorization: Bearer ${token}`,
    'idempotency-key: k',
    'content-type: application/json',
    'content-length: 10',
  ];
  socket.on('error', () => {}).write(`${head.join('\r\n')}\r\n\r\n`);
  return socket;
}

/** Does the work; with the longest that /healthz, asked again and again, took meanwhile. */
async function whileAsking<Result>(api: ApiProcess, work: () => Promise<Result>) {
  const state = { isDone: false };
  const working = work().finally(() => (state.isDone = true));
  const began = performance.now();
  let longestMs = 0;
  while (!state.isDone) {
    const asked = performance.now();
    expect((await api.get('/healthz', { token: null })).status).toBe(200);
    longestMs = Math.max(longestMs, performance.now() - asked);
  }
  return { result: await working, longestMs, totalMs: performance.now() - began };
}

function largeInventory() {
  const members = (cluster: number) =>
    Array.from({ length: membersOfEach }, (_, i) => {
      const host = `m${(cluster * membersOfEach + i) % machines}`;
      return [`n${i}`, { host, source: `local:///data/c${cluster}` }] as const;
    });
  return {
    version: 1,
    clusters: Object.fromEntries(
      Array.from({ length: clusters }, (_, i) => [
        `c${i}`,
        { labels: { env: 'test' }, members: Object.fromEntries(members(i)) },
      ]),
    ),
  };
}
