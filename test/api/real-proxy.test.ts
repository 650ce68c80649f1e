/** A program waits through Traefik, with TLS. Without an agent, a run lasts until abandoned. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { rename, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { freePort } from '../setup/free-ports.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing, toolchains } from '../setup/toolchain.ts';

class Program {
  output = '';
  readonly #child: ChildProcess;

  constructor([command = '', ...args]: readonly string[], env: NodeJS.ProcessEnv = {}) {
    this.#child = spawn(command, args, { env: { ...process.env, ...env } });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    onTestFinished(() => this.kill());
  }

  async prints(...patterns: readonly RegExp[]): Promise<void> {
    const hasAll = (): boolean => patterns.every((pattern) => pattern.test(this.output));
    await expect.poll(() => hasAll() || this.#child.exitCode !== null || this.output).toBe(true);
    for (const pattern of patterns) expect(this.output).toMatch(pattern);
    this.output = '';
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}

const isSkipped = !isExhaustive || missing('temporal') || missing('traefik') || missing('openssl');

describe.skipIf(isSkipped)('a wait behind Traefik', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters: [] });
    await fleet.run(['control']);
    const files = ['-keyout', fleet.path('key.pem'), '-out', fleet.path('cert.pem')];
    const subject = ['-subj', '/CN=proxy', '-addext', 'subjectAltName=IP:127.0.0.1'];
    const made = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes'];
    await promisify(execFile)('openssl', [...made, ...files, ...subject]);
  });

  afterAll(() => fleet.close());

  /** Without `api`, Traefik has no route, as while a container restarts. */
  async function configure(given: { api?: string; hasCertificate: boolean }): Promise<void> {
    const defaultCertificate = { certFile: fleet.path('cert.pem'), keyFile: fleet.path('key.pem') };
    const rule = given.api === undefined ? 'Path(`/other`)' : 'PathPrefix(`/`)';
    const servers = [{ url: `http://${given.api ?? '127.0.0.1:1'}` }];
    const http = {
      routers: { api: { rule, service: 'api', tls: {} } },
      services: { api: { loadBalancer: { servers } } },
    };
    const tls = given.hasCertificate && { tls: { stores: { default: { defaultCertificate } } } };
    await writeFile(fleet.path('routes.new'), JSON.stringify({ http, ...tls }));
    await rename(fleet.path('routes.new'), fleet.path('routes.yaml'));
  }

  async function traefik(address: string): Promise<Program> {
    const proxy = new Program([
      process.env[toolchains.traefik] ?? '',
      '--global.checkNewVersion=false',
      '--global.sendAnonymousUsage=false',
      `--entryPoints.https.address=${address}`,
      `--providers.file.filename=${fleet.path('routes.yaml')}`,
    ]);
    const status = (): Promise<unknown> =>
      new Promise((resolve) => {
        const options = { rejectUnauthorized: false, agent: false };
        get(`https://${address}/healthz`, options, (got) => resolve(got.resume().statusCode)).on(
          'error',
          resolve,
        );
      });
    await expect.poll(status).toBeOneOf([200, 502]);
    return proxy;
  }

  test('outlasts every outage [OPS-15]', async () => {
    const member = 'n1';
    const [api, front] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const config = { controlDir: fleet.path(member), api: { listen: api, authentication: 'off' } };
    await writeFile(fleet.path('api.json'), JSON.stringify(config));
    const serve = [
      process.execPath,
      'bin/quorumshift.mjs',
      'api',
      '--config',
      fleet.path('api.json'),
    ];
    const replica = { cluster: 'kv', member };
    const sides = { source: 'local:///a', target: 'sqlite:///b' };
    const run = await fleet.migrations.start({ replica, host: 'm1', ...sides });
    const server = new Program(serve, fleet.env);
    await server.prints(/is ready/);
    await configure({ api, hasCertificate: true });
    let proxy = await traefik(front);
    const program = new Program(
      [process.execPath, 'dist/test/api/waiting-program.js', `https://${front}`, member],
      { NODE_EXTRA_CA_CERTS: fleet.path('cert.pem') },
    );
    await program.prints(/watching/, /^\d+ \S+\/result/m);

    await configure({ hasCertificate: true });
    await server.kill();
    await program.prints(/(^404 [^]*){8}/m);
    await proxy.kill();
    await program.prints(/ECONNREFUSED/);
    await configure({ api, hasCertificate: false });
    proxy = await traefik(front);
    await program.prints(/(SELF_SIGNED_CERT[^]*){4}/);
    await fleet.migrations.abandon(run, 'one\u2028two');
    await configure({ api, hasCertificate: true });
    await program.prints(/^502 /m);
    await new Program(serve, fleet.env).prints(/is ready/);
    await program.prints(/^ended: abandoned abandoned$/m);
  });
});
