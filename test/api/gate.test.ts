/** Which requests the API takes while others wait, as they do when Temporal hangs. */
import fastify from 'fastify';
import { expect, onTestFinished, test } from 'vitest';

import type { Principal } from '../../api/auth/principal.ts';
import { limits } from '../../api/limits.ts';
import { Gate } from '../../api/requests/gate.ts';
import { takeJsonAlone } from '../../api/requests/json-body.ts';
import { eventually } from '../e2e/support/eventually.ts';

const read = 'GET /v1/fleets/:fleet';
const resume = 'POST /v1/fleets/:fleet/resume';
const holds = [
  'POST /v1/freezes',
  'POST /v1/fleets/:fleet/stop',
  'POST /v1/clusters/:cluster/rollout/pause',
  'GET /v1/operations/:id',
];

/** A request with `?wait` stays in its handler until the release. */
function server() {
  const [app, gate] = [fastify(), new Gate()];
  const waiting: (() => void)[] = [];
  app.addHook('onRequest', gate.enter);
  app.addHook('onRequest', async (request) => {
    const id = String(request.headers['token']);
    request.principal = { id, by: id === 'none' ? 'none' : 'token' } as Principal;
  });
  app.addHook('onRequest', gate.enterAsCaller);
  for (const [method = '', url = ''] of [read, resume, ...holds].map((one) => one.split(' ')))
    app.route({
      method,
      url,
      handler: async (request) =>
        request.url.endsWith('?wait') && new Promise((resolve) => waiting.push(() => resolve(1))),
    });
  const call = async (route: string, token: string, query = ''): Promise<string> => {
    const [method, url] = route.split(' ') as ['GET', string];
    const answer = await app.inject({ method, url: url + query, headers: { token } });
    return answer.statusCode === 200 ? 'ok' : answer.json<{ message: string }>().message;
  };
  const fill = async (route: string, token: string, count: number): Promise<void> => {
    const total = waiting.length + count;
    for (let i = 0; i < count; i += 1) void call(route, token, '?wait');
    await eventually('them to wait', async () => waiting.length === total);
  };
  const release = (): void => waiting.splice(0).forEach((end) => end());
  onTestFinished(release);
  return { gate, call, fill, release };
}

test('one token gets half of the request slots, and a pause is accepted even if all are taken', async () => {
  const { gate, call, fill, release } = server();
  await fill(read, 'a', limits.requests / 2);
  expect(await call(read, 'a')).toContain('100 requests per token');
  expect(await call(resume, 'b')).toBe('ok');
  await fill(read, 'b', limits.requests / 2);
  expect(await call(resume, 'c')).toContain('200 requests may');
  for (const hold of holds) expect(await call(hold, 'a')).toBe('ok');
  await fill('POST /v1/freezes', 'a', limits.holds / 2);
  expect(await call('POST /v1/freezes', 'a')).toContain('25 holds per token');
  expect(await call('POST /v1/freezes', 'b')).toBe('ok');
  expect(gate.size).toBe(225);
  release();
  await eventually('the places to be free', async () => gate.size === 0);
  expect(await call(read, 'a')).toBe('ok');
});

test('without authentication, the only caller gets all request slots', async () => {
  const { call, fill } = server();
  await fill(read, 'none', limits.requests - 1);
  expect(await call(read, 'none')).toBe('ok');
});

test('only a DELETE may have a JSON content type without a body', async () => {
  const app = fastify();
  takeJsonAlone(app);
  app.route({ method: ['DELETE', 'POST'], url: '/', handler: async () => 'done' });
  const headers = { 'content-type': 'application/json' };
  const statusOf = async (method: 'DELETE' | 'POST', payload = '') =>
    (await app.inject({ method, url: '/', headers, payload })).statusCode;
  expect([await statusOf('DELETE'), await statusOf('POST'), await statusOf('DELETE', '{')]).toEqual(
    [200, 400, 400],
  );
});
