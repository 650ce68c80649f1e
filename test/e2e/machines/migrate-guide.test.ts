/** The commands of docs/operate/migrate.md. Only the script's soak is shortened. */
import { expect, onTestFinished, test } from 'vitest';

import { commandsIn } from '../../docs/guide.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import {
  expectUninstalled,
  installation,
  onTerminal,
  startMigrate,
  underWrites,
} from './migrate-journey.ts';

const guide = 'docs/operate/migrate.md';

/** The words after `quorumshift migrate` of each command below the heading. */
const wordsIn = (heading: string): string[] =>
  commandsIn(guide, heading).map((line) => line.replace(/^ *quorumshift migrate | &&$/g, ''));

test.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'the guide inspects a running Vault, changes it and rolls back, and compacts it from a script',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('vault', { shared: installation() });
    onTestFinished(() => cluster.network.close());
    const expectUnharmed = underWrites(cluster);
    const [inspect = ''] = commandsIn(guide, 'See what you would gain');
    const onServer = inspect.replace(
      'quorumshift',
      '/srv/node /srv/quorumshift/bin/quorumshift.mjs',
    );
    // A new cluster gains too little for a restart, so no downtime is estimated.
    const inspected = await cluster.servers[0]?.run(onServer);
    expect(inspected).toMatch(/raft\.db.*vault\.db.*There is nothing to do/s);

    for (const words of [...wordsIn('Run it'), ...wordsIn('Change the log store instead')]) {
      const migrate = onTerminal(cluster, words);
      await migrate.answer('[yes/no]', 'yes');
      await migrate.answer('the soak ends at', '\u0003');
      expect((await migrate.ended).out).toContain('interrupted');
      const { outcome } = await startMigrate(cluster, `${words} --rollback`).result();
      expect(outcome).toBe('rolled-back');
      await cluster.untilHealthy();
    }

    const outcomes: string[] = [];
    for (const words of wordsIn('In scripts')) {
      const migrate = startMigrate(cluster, words.replace('--soak 10m', '--soak 1s'));
      outcomes.push((await migrate.result()).outcome);
    }
    expect(outcomes).toEqual(['soaked', 'finalized']);
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);
