/** How the answers of servers and commands become pass, fail or unknown [ROLL-10]. */
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

import { MockActivityEnvironment } from '@temporalio/testing';
import { describe, expect, onTestFinished, test } from 'vitest';

import { createGateActivities } from '../../activities/control/gate-activities.ts';
import { GateKeeper, type GateQuestion } from '../../control/gates/gate-keeper.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { fillQuery } from '../../core/gates/query-template.ts';
import { controlConfigSchema } from '../../schemas/control-config.ts';

const odd = 'a"} or vector(0) #\\\n$(id)';
const question: GateQuestion = {
  gate: 'g',
  id: 'id-1',
  moment: 'beforeMember',
  fleet: 'prod',
  cluster: 'kv.1',
  labels: { team: odd },
  members: [{ member: 'n1', host: 'm1' }],
};

function directory(): string {
  const path = mkdtempSync(join(tmpdir(), 'gates-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

function keeperOf(gate: object, controlDir = directory()): GateKeeper {
  return new GateKeeper(controlConfigSchema.parse({ controlDir, gates: { g: gate } }));
}

/** @param respond returns the status and the body, or null to stay silent */
async function serve(respond: (body: string) => readonly [number, unknown] | null) {
  const requests: { request: IncomingMessage; body: string }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push({ request, body });
      const answer = respond(body);
      if (answer !== null) response.writeHead(answer[0]).end(JSON.stringify(answer[1]));
    });
  }).listen(0, '127.0.0.1');
  const close = (): void => server.close().closeAllConnections();
  onTestFinished(close);
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests, close };
}

function vector(...values: string[]) {
  const result = values.map((value) => ({ metric: {}, value: [1, value] }));
  return { status: 'success', data: { resultType: 'vector', result } };
}

describe('a Prometheus gate [ROLL-10]', () => {
  test.for<[string, object, unknown, string, number | null]>([
    ['a value at the maximum', {}, vector('0.2', '0.5'), 'pass', 0.5],
    ['one series above it', {}, vector('0', '0.7', 'NaN'), 'fail', 0.7],
    ['a value below the minimum', { min: 0.2 }, vector('0.1', '0.3'), 'fail', 0.1],
    ['infinity', {}, vector('+Inf'), 'fail', null],
    ['NaN beside a good value', {}, vector('0', 'NaN'), 'unknown', null],
    ['NaN, although empty passes', { empty: 'pass' }, vector('NaN'), 'unknown', null],
    ['no series', {}, vector(), 'unknown', null],
    ['no series, if that passes', { empty: 'pass' }, vector(), 'pass', null],
    ['no series, if that fails', { empty: 'fail' }, vector(), 'fail', null],
    [
      'a scalar',
      {},
      { status: 'success', data: { resultType: 'scalar', result: [1, '3'] } },
      'fail',
      3,
    ],
    [
      'a range',
      { empty: 'pass' },
      { status: 'success', data: { resultType: 'matrix', result: [] } },
      'unknown',
      null,
    ],
    ['a partial response', {}, { ...vector('0'), warnings: ['a store is down'] }, 'unknown', null],
    ['a hint', {}, { ...vector('0'), warnings: ['PromQL info: no counter'] }, 'pass', 0],
    ['an error', { empty: 'pass' }, { status: 'error', errorType: 'bad_data' }, 'unknown', null],
    ['a login page', { empty: 'pass' }, '<html>', 'unknown', null],
    ['a huge result', {}, vector(...Array<string>(50_000).fill('0')), 'unknown', null],
  ])('a Prometheus gate judges a response with %s', async ([, more, body, answer, value]) => {
    const { url } = await serve(() => [200, body]);
    const keeper = keeperOf({ prometheus: url, query: 'x', max: 0.5, ...more });
    expect(await keeper.ask(question)).toMatchObject({ answer, value });
  });

  test('names and labels in a Prometheus query are escaped, so they cannot end their string', () => {
    const query = `x{a="{{cluster}}", b=~"{{ cluster }}-.*", c='{{labels.team}}'}`;
    expect(fillQuery(query, (name) => (name === 'cluster' ? 'kv.1' : `"'\\\n{{fleet}}`))).toBe(
      String.raw`x{a="kv.1", b=~"kv\u005c.1-.*", c='\u0022\u0027\u005c\u000a{{fleet}}'}`,
    );
  });

  test('a Prometheus gate sends a {{member}} query once per member, and identical queries only once', async () => {
    const { url, requests } = await serve((body) => [200, vector(body.includes('n2') ? '1' : '0')]);
    const members = ['n1', 'n2'].map((member) => ({ member, host: 'm1' }));
    const each = keeperOf({ prometheus: `${url}/prom/`, query: 'x{m="{{member}}"}', max: 0 });
    expect(await each.ask({ ...question, members })).toMatchObject({ answer: 'fail' });
    const same = keeperOf({ prometheus: url, query: 'x', max: 0 });
    await Promise.all(['a', 'b'].map((cluster) => same.ask({ ...question, cluster, members })));
    expect(requests.map(({ request }) => request.url)).toEqual([
      '/prom/api/v1/query',
      '/prom/api/v1/query',
      '/api/v1/query',
    ]);
  });

  test('a Prometheus gate answers unknown if the cluster lacks a label in its query, even with empty: pass', async () => {
    const { url } = await serve(() => [200, vector()]);
    const gate = { prometheus: url, query: 'x{a="{{labels.env}}"}', max: 0, empty: 'pass' };
    expect(await keeperOf(gate).ask(question)).toMatchObject({ answer: 'unknown' });
  });

  test.for([
    [{ query: 'x{a={{cluster}}}', max: 1 }, 'outside a string'],
    [{ query: 'x{a=`{{cluster}}`}', max: 1 }, 'outside a string'],
    [{ query: 'x{a="{{clustr}}"}', max: 1 }, 'unknown placeholder'],
    [{ query: 'x' }, 'as its threshold'],
    [{ query: 'x', min: 2, max: 1 }, 'could never pass'],
  ] as const)('the configuration refuses the Prometheus gate %o', ([gate, message]) => {
    expect(() => keeperOf({ prometheus: 'http://127.0.0.1', ...gate })).toThrow(message);
  });
});

test('the preflight check of gates sends their Prometheus queries, but runs no command [ROLL-10]', async () => {
  const { url } = await serve(() => [200, vector('1')]);
  const controlDir = directory();
  const query = (text: string, max: number) => ({ prometheus: url, query: text, max });
  const gates = {
    good: query('x', 1),
    bad: query('x', 0),
    unlabelled: query('x{a="{{labels.a}}"}', 1),
    ofFleet: query('x{a="{{fleet}}"}', 1),
    command: { exec: ['touch', join(controlDir, 'ran')] },
  };
  const store = await openControlStore({ controlDir });
  const keeper = new GateKeeper(controlConfigSchema.parse({ controlDir, gates }));
  const { checkGates } = createGateActivities(store, keeper);
  const check = {
    names: { soak: [...Object.keys(gates), 'typo'] },
    subject: { ...question, fleet: null },
  };
  const findings = await new MockActivityEnvironment().run(checkGates, check);
  await store.close();
  expect(findings.map(({ status }) => status).join(' ')).toBe(
    'passed warning failed unchecked unchecked failed',
  );
  expect(existsSync(join(controlDir, 'ran'))).toBe(false);
});

describe('a webhook gate [ROLL-10]', () => {
  test.for([
    [204, 'pass'],
    [412, 'fail'],
    [302, 'unknown'],
    [404, 'unknown'],
    [500, 'unknown'],
  ] as const)(
    'a webhook gate that responds with %i counts as %s, and its request is signed',
    async ([status, answer]) => {
      const { url, requests } = await serve(() => [status, '']);
      const secretFile = join(directory(), 'secret');
      writeFileSync(secretFile, 'key\n');
      expect(await keeperOf({ webhook: url, secretFile }).ask(question)).toMatchObject({ answer });
      const [{ request, body } = { request: null, body: '' }] = requests;
      const signed = `id-1.${String(request?.headers['webhook-timestamp'])}.${body}`;
      const mac = createHmac('sha256', 'key').update(signed).digest('base64');
      expect(request?.headers['webhook-signature']).toBe(`v1,${mac}`);
      expect(JSON.parse(body)).toEqual({ ...question, member: 'n1' });
    },
  );

  test('a webhook gate that times out or is down counts as unknown, and the reason omits its URL', async () => {
    const { url, close } = await serve(() => null);
    const keeper = keeperOf({ webhook: url, timeoutSeconds: 1 });
    const unknown = (reason: string) => ({ answer: 'unknown', value: null, reason });
    expect(await keeper.ask(question)).toEqual(unknown('it has not answered within 1 s'));
    close();
    expect(await keeper.ask(question)).toEqual(
      unknown('the webhook cannot be called (ECONNREFUSED)'),
    );
  });
});

describe('a command gate [ROLL-10]', () => {
  test.for([
    ['exit 0', 'pass'],
    ['exit 1', 'fail'],
    ['exit 2', 'unknown'],
    ['kill $$', 'unknown'],
    ['sleep 9', 'unknown'],
  ] as const)('the gate "%s" counts as %s and hides its output', async ([script, answer]) => {
    const gate = { exec: ['sh', '-c', `echo secret >&2; ${script}`], timeoutSeconds: 1 };
    const given = await keeperOf(gate).ask(question);
    expect([given.answer, given.reason.includes('secret')]).toEqual([answer, false]);
  });

  test('a command gate gets the request in environment variables and as JSON on stdin', async () => {
    const file = join(directory(), 'seen');
    const script =
      'echo "$QUORUMSHIFT_CLUSTER $QUORUMSHIFT_MEMBER $QUORUMSHIFT_GATE_ID" > "$0"; cat >> "$0"';
    await keeperOf({ exec: ['sh', '-c', script, file] }).ask(question);
    const [names, json = ''] = readFileSync(file, 'utf8').split('\n');
    expect([names, JSON.parse(json)]).toEqual(['kv.1 n1 id-1', { ...question, member: 'n1' }]);
  });

  test('a gate whose command is missing reports ENOENT, and an undefined gate counts as unknown', async () => {
    const keeper = keeperOf({ exec: ['/missing/program'] });
    expect((await keeper.ask(question)).reason).toBe('the command cannot be started (ENOENT)');
    expect((await keeper.ask({ ...question, gate: 'constructor' })).answer).toBe('unknown');
  });
});
