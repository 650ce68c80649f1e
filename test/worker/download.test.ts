import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { connect, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { download } from '../../worker/dev/download.ts';
import { missing } from '../setup/toolchain.ts';

const run = promisify(execFile);
const options = { env: {}, log: (): void => {}, maxBytes: 100 };

/** Redirects to the parameter `to`, and otherwise returns the request's credentials. */
const site: RequestListener = ({ url = '', headers }, response) => {
  const to = new URL(url, 'http://site').searchParams.get('to');
  if (to !== null) response.writeHead(302, { location: to });
  response.end(headers.authorization ?? 'anonymous');
};

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a mirror gets its password, and the site that it redirects to does not', async () => {
  const [mirror, other] = [
    await addressOf(createServer(site)),
    await addressOf(createServer(site)),
  ];
  const url = `http://me:p%40ss@${mirror}/`;
  expect(String(await download(url, options))).toBe(`Basic ${btoa('me:p@ss')}`);
  expect(String(await download(`${url}?to=http://${other}/`, options))).toBe('anonymous');
});

test('a body above the limit is refused, also through a proxy', async () => {
  const url = `http://${await addressOf(createServer(site))}/`;
  for (const env of [{}, { http_proxy: url }])
    await expect(download(url, { ...options, env, maxBytes: 5 })).rejects.toThrow('more data');
});

test.skipIf(missing('openssl'))(
  'an unknown authority is refused until NODE_EXTRA_CA_CERTS names it, and TLS is never given up',
  async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-download-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const [key, cert] = [join(directory, 'key.pem'), join(directory, 'cert.pem')];
    const made = ['-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert];
    const subject = ['-subj', '/CN=site.invalid', '-addext', 'subjectAltName=DNS:site.invalid'];
    await run('openssl', ['req', ...made, ...subject]);
    const pair = { key: await readFile(key), cert: await readFile(cert) };
    const { port } = new URL(`https://${await addressOf(createSecureServer(pair, site))}`);
    const proxy = createServer(site).on('connect', (_request, socket) => {
      const inspecting = connect(Number(port), '127.0.0.1');
      for (const end of [socket, inspecting]) end.on('error', () => {});
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      socket.pipe(inspecting).pipe(socket);
    });
    const env = { ALL_PROXY: await addressOf(proxy) };
    await expect(download('https://site.invalid/', { ...options, env })).rejects.toThrow(
      /with ALL_PROXY set.*NODE_EXTRA_CA_CERTS/,
    );

    const program = `
      import { download } from '${new URL('../../worker/dev/download.js', import.meta.url).href}';
      for (const query of ['', '?to=http://site.invalid/']) {
        const options = { env: process.env, log() {}, maxBytes: 100 };
        console.log(await download('https://site.invalid/' + query, options).then(String, String));
      }`;
    const { stdout } = await run(process.execPath, ['--input-type=module', '-e', program], {
      env: { ...env, NODE_EXTRA_CA_CERTS: cert },
    });
    expect(stdout).toMatch(/^anonymous\n.*redirected to an address without TLS\n$/);
  },
);
