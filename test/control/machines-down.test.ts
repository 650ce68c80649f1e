/**
 * A server of its own: 2,000 machines that it has never seen keep it busy for a while. Where others
 * use the processors too it may not answer in time: by QUORUMSHIFT_LONG=1, alone.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { exitCodes } from '../../core/error-registry.ts';
import { MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { runCli } from '../e2e/support/run-cli.ts';
import { isLong } from '../setup/long.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

const machines = 2_000;
const patienceMs = 30_000;

test.skipIf(missing('temporal') || !isLong)(
  'inventory diff tells within half a minute of 2,000 machines that are away, and of one that is there',
  async () => {
    const server = await startTestServer();
    const environment = await MigrationEnvironment.create(server);
    try {
      await environment.start('control');
      await environment.start('agent');
      const hosts = Array.from({ length: machines }, (_, i) => `away-${i}`);
      const clusters = [...hosts, environment.host].map((host) => [
        host,
        { members: { n1: { host, source: 'local:///data/a' } } },
      ]);
      const inventory = join(environment.root, 'inventory.json');
      const content = { version: 1, clusters: Object.fromEntries(clusters) };
      await writeFile(inventory, JSON.stringify(content));

      const asked = performance.now();
      const diff = await runCli(environment, ['inventory', 'diff', inventory, '-o', 'json']);
      expect([diff.code, diff.stderr]).toEqual([exitCodes.unreachable, '']);
      expect(performance.now() - asked).toBeLessThan(patienceMs);
      const { differences }: { differences: { host: string; kind: string }[] } = JSON.parse(
        diff.stdout,
      );
      const away = differences.filter(({ kind }) => kind === 'unknown');
      expect(away.map(({ host }) => host)).toEqual(hosts);
      const there = differences.filter(({ kind }) => kind !== 'unknown');
      expect(there).toMatchObject([{ host: environment.host, kind: 'no-record' }]);
    } finally {
      await environment.close();
      await server.kill();
    }
  },
);
