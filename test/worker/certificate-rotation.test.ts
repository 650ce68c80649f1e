/** The long-running processes behind a proxy with mutual TLS, whose certificates are replaced. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { MachineClient } from '../../client/temporal/machine-client.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { ReadyProcesses } from '../e2e/support/ready-processes.ts';
import { freePort } from '../setup/free-ports.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

/** Creates a CA, and one certificate that it signs for both the server and its clients. */
async function makeCertificates(cwd: string): Promise<Record<'ca' | 'cert' | 'key', Buffer>> {
  await mkdir(cwd);
  const request = (args: string) =>
    promisify(execFile)(
      'openssl',
      `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 ${args}`.split(' '),
      { cwd },
    );
  await request('-subj /CN=ca -keyout ca-key -out ca');
  const leaf = '-addext subjectAltName=DNS:temporal.test -addext basicConstraints=CA:FALSE';
  await request(`-subj /CN=leaf -keyout key -out cert -CA ca -CAkey ca-key ${leaf}`);
  const read = (name: string) => readFile(join(cwd, name));
  return { ca: await read('ca'), cert: await read('cert'), key: await read('key') };
}

test.skipIf(missing('temporal') || missing('openssl'))(
  'agent, control worker, store worker and API continue with rotated certificates',
  async () => {
    const root = await mkdtemp(join(tmpdir(), 'quorumshift-tls-'));
    const path = (...names: string[]) => join(root, ...names);
    const server = await startTestServer();
    const direct = await connectClient(server);
    const processes = new ReadyProcesses();
    const sockets = new Set<Socket>();
    const terms = { requestCert: true, ALPNProtocols: ['h2'] };
    const proxy = createServer({ ...(await makeCertificates(path('used'))), ...terms }, (outer) => {
      const inner = connect(Number(server.address.split(':')[1]), '127.0.0.1');
      sockets.add(outer);
      outer.on('error', () => {}).on('close', () => inner.destroy());
      inner.on('error', () => {}).on('close', () => outer.destroy());
      outer.pipe(inner).pipe(outer);
    });
    onTestFinished(async () => {
      await processes.killAll();
      proxy.close();
      await direct.connection.close();
      await server.kill();
      await rm(root, { recursive: true, force: true });
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const env = {
      TEMPORAL_ADDRESS: `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      TEMPORAL_TLS_SERVER_NAME: 'temporal.test',
      TEMPORAL_TLS_SERVER_CA_CERT_PATH: path('used', 'ca'),
      TEMPORAL_TLS_CLIENT_CERT_PATH: path('used', 'cert'),
      TEMPORAL_TLS_CLIENT_KEY_PATH: path('used', 'key'),
    };
    const agent = { host: 'm1', stateDir: path('state'), roots: [root] };
    await writeFile(path('agent.json'), JSON.stringify(agent));
    const control = { controlDir: path('control'), api: { listen: '127.0.0.1:0' } };
    await writeFile(path('control.json'), JSON.stringify(control));
    const listen = `127.0.0.1:${await freePort()}`;
    await processes.start(
      'agent',
      ['agent', '--config', path('agent.json'), '--listen', listen],
      env,
    );
    await processes.start('control', ['control', '--config', path('control.json')], env);
    const said = await processes.start('api', ['api', '--config', path('control.json')], env);
    const apiUrl = /ready at (http:\S+),/.exec(said)?.[1] ?? '';

    const rotated = await makeCertificates(path('rotated'));
    await cp(path('rotated'), path('used'), { recursive: true });
    await eventually('the new ones are refused', async () => processes.hasPrinted('keeps its TLS'));
    const answers = async () => (await new MachineClient(direct).machines(['m1']))[0]?.answer;
    await eventually('the agent answers with the previous ones', answers);

    proxy.setSecureContext(rotated);
    for (const socket of sockets) socket.destroy();
    await eventually('the API is ready', async () => (await fetch(`${apiUrl}/readyz`)).ok);
    await eventually('the agent answers', () => answers().catch(() => null));
    expect((await fetch(`http://${listen}/readyz`)).status).toBe(200);
    // It ends once the store worker has found that there is no such schedule.
    const watch = { workflowId: 'w', taskQueue: controlTaskQueue, args: [{ schedule: 'none' }] };
    await expect(direct.workflow.execute('watchSchedule', watch)).resolves.toBeUndefined();
  },
);
