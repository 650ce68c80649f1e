/** `migrate --gate` on real machines. */
import { expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import { startMigrate } from './migrate-journey.ts';

const command = 'nomad --compact --ssh admin@nomad-1 --soak 1 --yes';

test.skipIf(missing('machines') || missing('temporal') || missing('nomad'))(
  'migrate runs its gate on the operator’s machine, before each server and before finalize [ROLL-10]',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('nomad');
    onTestFinished(() => cluster.network.close());
    const { operator } = cluster.network;
    await operator.run(`cat >gate <<'END'
#!/bin/sh
test -e open || { echo "the change is not approved" >&2; exit 1; }
echo "$QUORUMSHIFT_MOMENT $QUORUMSHIFT_MEMBER" >>asked
END
chmod +x gate`);
    const migrate = startMigrate(cluster, `${command} --gate ./gate`);
    await migrate.until('the change is not approved');
    await operator.run('touch open');
    expect(await migrate.result()).toMatchObject({ outcome: 'soaked' });

    const without = await startMigrate(cluster, `${command} --finalize`).ended;
    expect([without.code, without.out + without.text]).toEqual([
      2,
      expect.stringContaining('give --gate again'),
    ]);
    const finalized = await startMigrate(cluster, `${command} --finalize --gate ./gate`).result();
    expect(finalized).toMatchObject({ outcome: 'finalized' });
    const { text } = await operator.attempt('uniq asked');
    expect(text).toMatch(/^(beforeMember \S+\n){3}beforeFinalize $/m);
  },
);
