import { randomUUID } from 'node:crypto';

import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { expect, onTestFinished, test } from 'vitest';

import { hostControlTaskQueue, hostTaskQueue, previousRelease } from '../../../core/ids.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';

test.skipIf(missing('temporal'))(
  'a failure that is too large for the server is shown by its own message',
  async () => {
    const server = await sharedTemporal();
    const environment = await MigrationEnvironment.create(server);
    onTestFinished(() => environment.close());
    const { client, replica, host } = environment;
    // As an agent of an earlier release does, it sends all the causes of an error.
    const activities = {
      ping: async () => ({ agentId: randomUUID(), version: previousRelease }),
      readBinding: async () => null,
      preflight: () =>
        Promise.reject(new Error('the disk', { cause: new Error('x'.repeat(5_000)) })),
    };
    Runtime.install({ logger: new DefaultLogger('ERROR') });
    const connection = await NativeConnection.connect({ address: server.address });
    const [control, work] = await Promise.all(
      [hostControlTaskQueue(host), hostTaskQueue(host)].map((taskQueue) =>
        Worker.create({ connection, namespace: server.namespace, taskQueue, activities }),
      ),
    );
    const [source, target] = [environment.uri('local', 'a'), environment.uri('sqlite', 'b')];
    await client.start(environment.input({ source, target }));
    const lastFailure = async () => (await client.status(replica)).attempt?.lastFailure ?? null;
    const shown = await control?.runUntil(async () =>
      work?.runUntil(eventually('a failure', lastFailure)),
    );
    await client.abandon(replica, 'test');
    await connection.close();
    expect(shown).toBe('the disk');
  },
);
