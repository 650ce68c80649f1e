import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { isDeepStrictEqual, promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import type { MigrationReport } from '../../client/migrations.ts';
import { quickStatus } from '../../client/temporal/quick-status/quick-status.ts';
import { replicaText } from '../../core/ids.ts';
import { eventually, MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { sharedTemporal, type SharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { packagesOf } from './loaded-packages.ts';

describe.skipIf(missing('temporal'))("a status without Temporal's client", () => {
  let environment: MigrationEnvironment;
  let server: SharedTemporal;

  beforeAll(async () => {
    server = await sharedTemporal();
    environment = await MigrationEnvironment.create({
      ...server,
      // Fails the first time, and then takes long.
      hooks: (root) => {
        const script = `mkdir ${root}/tried && exit 1; until [ -e ${root}/go-on ]; do sleep 0.1; done`;
        return { stop: { exec: ['/bin/sh', '-c', script] } };
      },
    });
  });

  afterAll(() => environment.close());

  /** What both say, once nothing has changed between the two questions. */
  function sameReport(
    what: string,
    isMeant: (report: MigrationReport) => boolean,
    target = server,
  ): Promise<MigrationReport> {
    return eventually(what, async () => {
      const quick = await quickStatus(environment.replica, target, 5_000);
      const whole = await environment.client.status(environment.replica);
      return isMeant(whole) && isDeepStrictEqual(quick, whole) ? whole : null;
    });
  }

  test('says the same as with it: while a machine is away, after a failed attempt, in a wait, at the end', async () => {
    const { client, replica } = environment;
    const source = await environment.unpack('node-killed', 'a');
    const target = environment.uri('sqlite', 'b');
    const policy = { approval: 'manual' } as const;
    await client.start(environment.input({ source, target, policy }));
    await sameReport('nobody has taken it', ({ attempt }) => attempt?.taken === false);
    await environment.start('agent');
    await sameReport(
      'a second attempt',
      ({ attempt }) => attempt?.heartbeatAt != null && attempt.lastFailure !== null,
    );
    await writeFile(environment.path('go-on'), '');
    const { status } = await sameReport(
      'approval',
      (it) => it.status?.waiting?.kind === 'approval',
    );

    const loaded = await packagesOf(['status', replicaText(replica)], {
      TEMPORAL_ADDRESS: server.address,
      TEMPORAL_NAMESPACE: server.namespace,
    });
    expect(loaded).toContain('@temporalio/envconfig');
    expect(loaded).not.toContain('@temporalio/client');

    await client.approve(replica, status?.view?.proof ?? { digest: '', generation: 0 });
    await sameReport('its end', ({ run }) => run === 'completed');
  });

  test.skipIf(missing('openssl'))('says the same over TLS', async () => {
    const secured = await certifiedFront(environment.root, server.address);
    try {
      await sameReport('the end', () => true, { ...server, address: secured.address });
    } finally {
      vi.unstubAllEnvs();
      secured.close();
    }
  });
});

/**
 * Temporal's own port, behind TLS with a certificate of its own. The environment of this process
 * says how to reach it.
 */
async function certifiedFront(
  directory: string,
  behind: string,
): Promise<{ readonly address: string; readonly close: () => void }> {
  const [key = '', cert = ''] = ['key', 'cert'].map((name) => join(directory, `${name}.pem`));
  const made = ['-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert];
  const name = 'temporal.test';
  const subject = ['-subj', `/CN=${name}`, '-addext', `subjectAltName=DNS:${name}`];
  await promisify(execFile)('openssl', ['req', ...made, ...subject]);
  const [host = '', port = ''] = behind.split(':');
  const front = createServer(
    { key: await readFile(key), cert: await readFile(cert), ALPNProtocols: ['h2'] },
    (socket) => {
      const server = connect({ host, port: Number(port) });
      for (const end of [socket, server]) end.on('error', () => {});
      socket.pipe(server).pipe(socket);
    },
  );
  front.listen(0, '127.0.0.1');
  await once(front, 'listening');
  vi.stubEnv('TEMPORAL_TLS_SERVER_CA_CERT_PATH', cert);
  vi.stubEnv('TEMPORAL_TLS_SERVER_NAME', name);
  const bound = front.address();
  if (bound === null || typeof bound === 'string') throw new TypeError('no TCP address');
  return { address: `127.0.0.1:${bound.port}`, close: () => front.close() };
}
