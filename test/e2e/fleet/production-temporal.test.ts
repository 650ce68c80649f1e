import { afterAll, beforeEach, describe, expect, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { ProductionTemporal } from '../../setup/production-temporal.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const isSkipped = !isLong || missing('go') || missing('postgres');

describe.skipIf(isSkipped)(
  "on Temporal's own server, with PostgreSQL",
  { timeout: timeLimits.journey },
  () => {
    let server: ProductionTemporal;
    let environment: FleetEnvironment;
    const clusters = ['a', 'b'];
    const moved = async (cluster: string) => {
      const records = await Promise.all(
        ['n1', 'n2', 'n3'].map((member) => environment.storeOf(cluster, member).read()),
      );
      return records.filter((record) => record?.primary.uris.log.endsWith('-new')).length;
    };

    async function start(): Promise<void> {
      server = await ProductionTemporal.start();
      environment = await FleetEnvironment.create({ machines: 3, clusters, server });
      await environment.run();
    }

    // The server's first build can take longer than a file may take before its first test.
    let started: Promise<void> | undefined;
    beforeEach(() => (started ??= start()), 1_800_000);

    afterAll(() => environment.close());

    test('a fleet is rolled out through a crash of the database, and rolled back', async () => {
      const files = await environment.files({ finalize: 'manual', waves: [{ clusters: '100%' }] });
      await environment.cli('doctor', '--inventory', environment.path('inventory.yaml'));
      await environment.cli('fleet', 'start', 'f', ...files);
      await eventually('a member has moved', async () => (await moved('a')) > 0);
      await server.database.kill();
      await server.database.restart();
      await environment.until('f', 'all have moved', ({ waiting }) => waiting?.kind === 'finalize');
      for (const name of clusters) expect(await moved(name)).toBe(3);
      await environment.cli('fleet', 'rollback', 'f', '--reason', 'test', '--yes');
      expect(await environment.outcome('f')).toBe('rolled-back');
      for (const name of clusters)
        expect(await environment.primaries(name)).toEqual(
          environment.sources(name).map((uri) => expect.stringContaining(uri)),
        );
    });

    test('a schedule starts a rollout at its time', async () => {
      const target = `sqlite://${environment.path('data', '{host}', '{cluster}-{member}-scheduled')}`;
      const files = await environment.files({
        target,
        finalize: 'per-cluster',
        waves: [{ clusters: '100%' }],
      });
      const at = new Date(Math.ceil(Date.now() / 1000) * 1000 + 30_000).toISOString();
      await environment.cli(
        'schedule',
        'create',
        's',
        '--fleet',
        'g',
        '--at',
        at,
        '--overlap',
        'buffer-one',
        ...files,
      );
      expect(await environment.outcome('g')).toBe('finalized');
      for (const name of clusters)
        expect(await environment.primaries(name)).toEqual(
          Array(3).fill(expect.stringContaining('-scheduled')),
        );
    });
  },
);
