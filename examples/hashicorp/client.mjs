// Writes to the cluster that cluster.sh has started in DIR, and checks that no write is lost.
//
//   client.mjs fill DIR COUNT   write so many keys as fast as possible
//   client.mjs bloat DIR COUNT  write so many large values to Consul or Vault, and empty them again
//   client.mjs write DIR        write five keys a second, until SIGTERM
//   client.mjs check DIR        look for every acknowledged key, and print a line for each server
//
// DIR/writes lists the acknowledged keys. A Consul or Nomad server answers from its own state, and
// a Vault standby asks the active server.
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const [command, dir, count] = process.argv.slice(2);
const read = (name) => readFileSync(join(dir, name), 'utf8').trim();
const program = read('program');
const headers = { [`x-${program}-token`]: read('admin-token') };
const ports = [1, 2, 3].map((n) => Number(read('port')) + n);
const tls = existsSync(join(dir, 'tls')) && {
  ca: read('tls/ca.pem'),
  cert: read('tls/cert.pem'),
  key: read('tls/key.pem'),
};

const value = 'v'.repeat(1000);
const api = {
  consul: { put: 'kv/', body: value, list: 'kv/?keys&stale', keysOf: (keys) => keys },
  nomad: {
    put: 'var/',
    body: JSON.stringify({ Items: { value } }),
    list: 'vars?stale',
    keysOf: (variables) => variables.map(({ Path }) => Path),
  },
  vault: {
    put: 'kv/',
    body: JSON.stringify({ value }),
    list: 'kv/?list=true',
    keysOf: ({ data }) => data.keys,
  },
}[program];

/** The response's body, or null if the request has failed. */
async function call(port, path, body) {
  const method = body === undefined ? 'GET' : 'PUT';
  const signal = AbortSignal.timeout(10_000);
  const options = { host: '127.0.0.1', port, path: `/v1/${path}`, method, headers, signal, ...tls };
  try {
    const response = await new Promise((resolve, reject) => {
      (tls ? requestHttps : requestHttp)(options, resolve).on('error', reject).end(body);
    });
    const text = await textOf(response);
    return [200, 204].includes(response.statusCode) ? text : null;
  } catch {
    return null;
  }
}

/** Tries each server, because one may be stopped. Returns whether the write was acknowledged. */
async function write(key = randomUUID(), body = api.body) {
  for (const port of ports) {
    if ((await call(port, api.put + key, body)) === null) continue;
    appendFileSync(join(dir, 'writes'), `${key}\n`);
    return true;
  }
  return false;
}

/** A server that has just started may need some seconds to catch up. */
async function check(port, acknowledged) {
  for (const end = Date.now() + 30_000; ; await sleep(200)) {
    const text = await call(port, api.list);
    const found = new Set(text === null ? [] : api.keysOf(JSON.parse(text)));
    const lost = acknowledged.filter((key) => !found.has(key)).length;
    if (lost === 0 || Date.now() > end) return { port, acknowledged: acknowledged.length, lost };
  }
}

if (command === 'fill') {
  let left = Number(count);
  const fill = async () => {
    while (left-- > 0) if (!(await write())) throw new Error('no server accepts a write');
  };
  await Promise.all(Array.from({ length: 16 }, fill));
} else if (command === 'bloat') {
  for (const bytes of [300_000, 0]) {
    const body = JSON.stringify({ value: 'v'.repeat(bytes) });
    for (let i = 0; i < Number(count); i += 1) await write(`large-${i}`, body);
  }
} else if (command === 'write') {
  const stopped = new AbortController();
  process.once('SIGTERM', () => stopped.abort());
  while (!stopped.signal.aborted) await Promise.all([write(), sleep(200)]);
} else if (command === 'check') {
  for (const port of ports) {
    const result = await check(port, read('writes').split('\n'));
    console.log(JSON.stringify(result));
    if (result.lost > 0) process.exitCode = 1;
  }
} else {
  throw new Error('the command must be fill, bloat, write or check');
}
