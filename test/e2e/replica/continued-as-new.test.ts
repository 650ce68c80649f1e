import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { replicaWorkflowId } from '../../../core/ids.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';

/** A run is long after this many events: as if it had waited for weeks. */
const settings = { 'limit.historyCount.suggestContinueAsNew': 60 };

describe.skipIf(missing('temporal'))('a run that continues as new', () => {
  let server: TemporalServer;
  let environment: MigrationEnvironment;

  beforeAll(async () => {
    server = await startTestServer(settings);
    environment = await MigrationEnvironment.create({ ...server, namespace: 'default' });
    await Promise.all([environment.start('control'), environment.start('agent')]);
  });

  afterAll(async () => {
    await environment.close();
    await server.kill();
  });

  test('hands over whatever was requested, also while the machine is away [OPS-1] [OPS-3]', async () => {
    const { client, replica, temporal } = environment;
    const source = await environment.unpack('node-killed', 'a');
    const target = environment.uri('sqlite', 'b');
    await client.start(environment.input({ source, target, policy: { approval: 'manual' } }));
    const seen = async () => (await client.status(replica)).status;
    await eventually('it waits for approval', async () => {
      return (await seen())?.waiting?.kind === 'approval';
    });
    const runId = async () => (await temporal.workflow.getHandle(workflowId).describe()).runId;
    const workflowId = replicaWorkflowId(replica);
    const first = await runId();
    await environment.kill('agent');
    await client.pause(replica);
    await eventually('it has continued as new', async () => {
      await client.throttle(replica, 1_000_000);
      return (await runId()) !== first;
    });
    expect(await seen()).toMatchObject({ phase: 'swap', paused: true, bytesPerSecond: 1_000_000 });
    await client.rollback(replica, 'a test');
    await environment.start('agent');
    await client.resume(replica);
    expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
  });
});
