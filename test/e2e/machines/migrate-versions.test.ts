/** Older releases of Nomad and Vault start on what a compaction and its rollback have written. */
import { describe, expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import { onTerminal } from './migrate-journey.ts';

const question = '[finalize/rollback/later]';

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
      // A single server has no peer that could send it what it cannot read.
      const cluster = await InstalledCluster.start(program, { version, size: 1 });
      onTestFinished(() => cluster.network.close());
      for (const [decision, outcome] of [
        ['rollback', 'Rolled back'],
        ['finalize', 'Finalized'],
      ] as const) {
        const migrate = onTerminal(
          cluster,
          `${program} --compact --ssh admin@${program}-1 --soak 1`,
        );
        await migrate.answer('[yes/no]', 'yes');
        await migrate.until(question);
        await eventually('a write in the soak', () => cluster.write());
        await migrate.answer(question, decision);
        const { code, out } = await migrate.ended;
        expect([code, out]).toEqual([0, expect.stringContaining(outcome)]);
        expect(out).not.toMatch(/is tested with|encodes times/);
        await eventually('a write afterwards', () => cluster.write());
      }
      await cluster.servers[0]?.run(`systemctl reset-failed; systemctl restart ${program}`);
      await expect.poll(() => cluster.lostKeys()).toEqual([]);
    },
  );
});
