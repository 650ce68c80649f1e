import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { postWebhook } from '../../control/notifications/webhook.ts';
import { runCli } from '../cli/run-cli.ts';
import { freePort } from '../setup/free-ports.ts';

const notice = { id: 'cluster/kv/1', body: '{"text":"n2 ist groß"}' };

async function received(settings: object, credentials = ''): Promise<IncomingHttpHeaders> {
  let headers: IncomingHttpHeaders = {};
  const server = createServer((request, response) => {
    ({ headers } = request);
    response.end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const webhook = `http://${credentials}127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await postWebhook({ webhook, timeoutSeconds: 60, ...settings }, notice);
  return headers;
}

test('credentials in the URL are sent as basic authentication, with the configured headers', async () => {
  const headers = await received({ headers: { 'x-team': 'storage' } }, 'ops:p%40ss%@');
  expect(headers).toMatchObject({
    authorization: `Basic ${btoa('ops:p@ss%')}`,
    'x-team': 'storage',
  });
});

test('a failure does not name the password', async () => {
  const webhook = `http://ops:secret-word@127.0.0.1:${await freePort()}/`;
  const error = await postWebhook({ webhook, timeoutSeconds: 60 }, notice).catch(String);
  expect(error).toContain('ECONNREFUSED');
  expect(error).not.toContain('secret-word');
});

test.each(['a secret\r\n', `whsec_${btoa('a secret')}\n`])(
  'the signature by %j can be verified',
  async (secret) => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-webhook-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const secretFile = join(directory, 'secret');
    await writeFile(secretFile, secret);
    const headers = await received({ secretFile });
    const signed = `${String(headers['webhook-id'])}.${String(headers['webhook-timestamp'])}.${notice.body}`;
    expect(headers['webhook-signature']).toBe(
      `v1,${createHmac('sha256', 'a secret').update(signed).digest('base64')}`,
    );
  },
);

test('the error that ends a process is a line of its JSON log [OPS-6]', async () => {
  const { code, stderr } = await runCli([
    'host',
    '--config',
    '/nonexistent.json',
    '--log-format',
    'json',
  ]);
  expect(code).not.toBe(0);
  expect(JSON.parse(stderr)).toMatchObject({
    level: 'error',
    process: 'host',
    remedy: expect.any(String),
  });
});
