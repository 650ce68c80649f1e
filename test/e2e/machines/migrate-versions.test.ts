/** Older releases of Nomad and Vault start on what a compaction and its rollback have written. */
import { describe, expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import { startMigrate } from './migrate-journey.ts';

describe.skipIf(missing('machines') || missing('temporal') || missing('vault'))('migrate', () => {
  test.for([
    ['nomad', '1.4.9'],
    ['nomad', '1.7.7'],
    ['nomad', '1.9.7'],
    ['vault', '1.19.0'],
  ] as const)(
    'compacts %s %s, rolls back after writes, and finalizes [FAM-15]',
    { timeout: timeLimits.longJourney },
    async ([program, version]) => {
      const cluster = await InstalledCluster.start(program, { version });
      onTestFinished(() => cluster.network.close());
      const command = `${program} --compact --ssh admin@${program}-1 --soak 1 --yes`;
      for (const [words, outcome] of [
        [command, 'soaked'],
        [`${command} --rollback`, 'rolled-back'],
        [`${command} --finalize`, 'finalized'],
      ] as const) {
        const migrate = startMigrate(cluster, words);
        expect((await migrate.result()).outcome).toBe(outcome);
        expect(migrate.said.text).not.toMatch(/is tested with|encodes times/);
        await cluster.untilHealthy();
        await eventually('a write', () => cluster.write());
      }
      await cluster.servers[0]?.run(`systemctl reset-failed; systemctl restart ${program}`);
      await cluster.untilHealthy();
      await expect.poll(() => cluster.lostKeys()).toEqual([]);
    },
  );
});
