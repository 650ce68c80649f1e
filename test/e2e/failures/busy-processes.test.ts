/** Agents and control workers that answer late. A stopped process stands in for a busy one. */
import { status } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { queryRun } from '../../../client/temporal/run-query.ts';
import { replicaWorkflowId } from '../../../core/ids.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';
import { runCli } from '../support/run-cli.ts';

describe.skipIf(missing('temporal'))('a process that is busy', () => {
  const processes = new ReadyProcesses();
  let server: TemporalServer;
  let machine: MigrationEnvironment;

  beforeAll(async () => {
    server = await startTestServer();
    machine = await MigrationEnvironment.create(server);
    await Promise.all([
      processes.start('control', ['control', '--no-store'], machine.env),
      processes.start('agent', ['agent', '--config', machine.configFile], machine.env),
    ]);
  });

  afterAll(async () => {
    await processes.killAll();
    await machine.close();
    await server.kill();
  });

  test('doctor asks an agent again that polls for work, and has not answered in time', async () => {
    processes.signal('agent', 'SIGSTOP');
    const doctor = runCli(machine, ['doctor', '--host', machine.host]);
    await eventually('the first question has timed out', async () => {
      const query = 'WorkflowType = "readMachines" AND ExecutionStatus = "Completed"';
      return (await machine.temporal.workflow.count(query)).count > 0;
    });
    processes.signal('agent', 'SIGCONT');
    expect((await doctor).stdout).toMatch(new RegExp(`ok +agent of ${machine.host}: answers`));
  });

  test('a query is repeated while the server refuses it, because another one is waiting', async () => {
    const { replica, client } = machine;
    const source = await machine.unpack('node-killed', 'a');
    const target = machine.uri('rocksdb', 'b');
    await client.start(machine.input({ source, target, policy: { approval: 'manual' } }));
    await eventually('it waits', async () => (await statusOf(client, replica)).phase === 'swap');
    // The SDK's own repetitions would hide the refusals.
    const connection = await Connection.connect({ address: machine.address, interceptors: [] });
    onTestFinished(() => connection.close());
    const plain = new Client({ connection });
    const workflowId = replicaWorkflowId(replica);
    const handle = plain.workflow.getHandle(workflowId);

    processes.signal('control', 'SIGSTOP');
    await handle.signal('anything');
    const asked = [handle.query('status'), handle.query('status')];
    const refusal = { cause: { code: status.RESOURCE_EXHAUSTED } };
    await expect(Promise.race(asked)).rejects.toMatchObject(refusal);
    let queries = 0;
    const counting = new Client({
      connection,
      interceptors: { workflow: [{ query: (input, next) => ((queries += 1), next(input)) }] },
    });
    const answer = queryRun(counting, { workflowId, name: 'status', withinMs: 100_000 });
    await expect.poll(() => queries).toBeGreaterThan(5);
    processes.signal('control', 'SIGCONT');
    expect(await answer).toMatchObject({ status: { phase: 'swap' }, unanswered: null });
    await Promise.allSettled(asked);
  });
});
