import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import { freePort } from '../../setup/free-ports.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { MigratingReplica } from '../../soak/migrating-replica.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';

describe.skipIf(missing('temporal'))('a process that is started', () => {
  test('as an agent with an attempt whose token the server does not know, as after its database was lost, is ready [OPS-1] [OPS-6]', async () => {
    const environment = await MigrationEnvironment.create(await sharedTemporal());
    try {
      const directory = join(environment.stateDir, 'replicas', 'kv', 'n1');
      await mkdir(directory, { recursive: true });
      await writeFile(join(directory, 'attempt'), 'the token of another server');
      await environment.start('agent');
      expect(await readdir(directory)).toEqual([]);
    } finally {
      await environment.close();
    }
  });

  test('with a port for metrics tells how long steps and workflow tasks take, on that port alone [OPS-6]', async () => {
    // The workflow must be this worker's: nobody else's polls here.
    const server = await startTestServer();
    const environment = await MigrationEnvironment.create({ ...server, namespace: 'default' });
    const ports = { agent: await freePort(), control: await freePort() };
    const metricsOf = async (name: keyof typeof ports) =>
      (await fetch(`http://127.0.0.1:${ports[name]}/metrics`)).text();
    try {
      for (const name of ['agent', 'control'] as const) {
        await environment.start(name, '--metrics-port', `${ports[name]}`);
      }
      const replica = await MigratingReplica.create(environment, 'measured');
      await replica.end(await replica.begin(), 'finalized');
      for (const step of ['copy', 'validate', 'swap', 'probe', 'finalize']) {
        expect(await metricsOf('agent')).toMatch(
          new RegExp(`^temporal_activity_execution_latency_count\\{.*"${step}".*\\} 1$`, 'm'),
        );
      }
      // Told a moment after the server knows it.
      await eventually('the end of the workflow', async () =>
        /^temporal_workflow_completed_total\{.*"migrateReplica".*\} 1$/m.test(
          await metricsOf('control'),
        ),
      );
      await environment.kill('agent');
      const given = ['--config', environment.configFile, '--metrics-port', `${ports.control}`];
      const env = { TEMPORAL_ADDRESS: environment.address };
      const { code, stderr } = await runCli(['agent', ...given], { env });
      expect(stderr).toContain(`Cannot serve metrics at 127.0.0.1:${ports.control}`);
      expect(code).toBe(3);
    } finally {
      await environment.close();
      await server.kill();
    }
  });
});
