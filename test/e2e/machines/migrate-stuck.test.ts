import { readdirSync } from 'node:fs';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { startTemporalServer } from '../../../worker/dev/temporal-server.ts';
import { connectClient } from '../../../worker/temporal/temporal-connection.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { breakHistories } from '../support/break-history.ts';
import { InstalledCluster } from './installed-cluster.ts';
import { expectUninstalled, startMigrate, underWrites } from './migrate-journey.ts';

const command = 'consul --ssh admin@consul-1 --yes';

test.skipIf(missing('machines') || missing('temporal') || missing('consul'))(
  'migrate replaces the workflows that it cannot replay, and finalizes [OPS-14]',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('consul');
    onTestFinished(() => cluster.network.close());
    const expectUnharmed = underWrites(cluster);
    const soaked = await startMigrate(cluster, `${command} --compact --soak 1`).result();
    const member = `${soaked.cluster}/${soaked.members[0]?.member}`;

    const name = readdirSync(soaked.directory).find((one) => one.endsWith('.db')) ?? '';
    const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
    const server = await startTemporalServer({ bin, dbFile: join(soaked.directory, name) });
    onTestFinished(() => server.kill());
    const client = await connectClient(server);
    await breakHistories(client, { [`cluster/${soaked.cluster}`]: {}, [`replica/${member}`]: {} });
    await client.connection.close();
    await server.stop();

    const finalize = startMigrate(cluster, `${command} --finalize`);
    expect((await finalize.result()).outcome).toBe('finalized');
    const replaced = finalize.said.text.match(/(?<=replacing the workflow of ).*?(?=, because)/g);
    expect(replaced?.toSorted()).toEqual([`cluster ${soaked.cluster}`, member].toSorted());
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);
