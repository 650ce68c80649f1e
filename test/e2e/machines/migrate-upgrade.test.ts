/** Continues what an earlier `migrate` left open, on Vault servers that are unsealed by hand. */
import { expect, onTestFinished, test } from 'vitest';

import { earlierRelease } from '../../setup/earlier-release.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import { expectUninstalled, patienceMs, startMigrate } from './migrate-journey.ts';

const command = 'vault --to wal --ssh admin@vault-1 --token-file token --soak 1 --yes';

test.skipIf(missing('machines') || missing('temporal') || missing('vault')).for([
  [1, '6acfd42', 'finalize', 'finalized'],
  [2, '6acfd42', 'rollback', 'rolled-back'],
  [3, '6acfd42', 'finalize', 'finalized'],
  [3, '0764423', 'finalize', 'finalized'],
  [1, '0764423', 'rollback', 'rolled-back'],
  [3, 'c10f6d8', 'finalize', 'finalized'],
  [1, 'c10f6d8', 'rollback', 'rolled-back'],
] as const)(
  '%i servers continue after %s, and %s',
  { timeout: timeLimits.longJourney },
  async ([size, release, decision, outcome]) => {
    const bin = await earlierRelease(release);
    const cluster = await InstalledCluster.start('vault', { size, isPlain: true });
    onTestFinished(() => cluster.network.close());
    const earlier = startMigrate(cluster, command, { bin });
    await earlier.until('is sealed');
    await earlier.kill();

    /** The operator unseals a server only when the command asks for it. */
    async function outcomeOf(words: string): Promise<string> {
      const { said, result, before } = startMigrate(cluster, words);
      let answered = 0;
      const unsealing = eventually(
        'a result',
        async () => {
          const asked = said.text.split('vault operator unseal" on').length - 1;
          if (asked > answered) await cluster.unseal();
          answered = asked;
          return said.out !== '';
        },
        { limitMs: patienceMs },
      );
      await before(unsealing).catch(() => {});
      return (await result()).outcome;
    }

    if (decision === 'rollback') expect(await outcomeOf(command)).toBe('soaked');
    expect(await outcomeOf(`${command} --${decision}`)).toBe(outcome);
    const log = decision === 'finalize' ? 'wal/wal-meta.db' : 'raft.db';
    for (const server of cluster.servers) await server.run(`test -f /opt/vault/data/raft/${log}`);
    expect(await cluster.network.operator.run('find state -name "temporal-*.db"')).toBe('');
    await expectUninstalled(cluster);
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  },
);
