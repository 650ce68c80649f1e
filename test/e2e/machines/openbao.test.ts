/** Three servers of OpenBao with TLS and a static seal, under real systemd. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { releaseArchive } from '../../setup/release-archive.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import {
  controlPrograms,
  ControlShell,
  guideBlock,
  startTemporal,
  startWebhook,
} from './control-machine.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { installation, onTerminal, startMigrate, underWrites } from './migrate-journey.ts';
import { staticKeyFile } from './server-files.ts';

const slow = { timeout: timeLimits.exhaustive };
const compact = '--compact --ssh admin@openbao-1 --soak 1';
const quorumshift = '/srv/node /srv/quorumshift/bin/quorumshift.mjs';

describe.skipIf(missing('machines') || missing('temporal') || missing('openbao'))('OpenBao', () => {
  test(
    'is compacted, rolled back and cleaned up, but not without its key [SITE-10]',
    slow,
    async () => {
      const cluster = await InstalledCluster.start('openbao', { shared: installation() });
      onTestFinished(() => cluster.network.close());
      const server = cluster.servers[1] as Machine;
      const expectUnharmed = underWrites(cluster);

      const migrate = onTerminal(cluster, `openbao ${compact}`);
      await migrate.answer('[yes/no]', 'yes');
      await migrate.until('[finalize/rollback/later]');
      const inspect = `${quorumshift} inspect /opt/openbao/data`;
      expect.soft(await server.run(inspect)).toContain('because a migration is open');
      await migrate.answer('[finalize/rollback/later]', 'rollback');
      const { code, out } = await migrate.ended;
      expect(code, out).toBe(0);
      expect.soft(out).toMatch(/from BAO_TOKEN.*with kept copies.*Rolled back/s);
      expect.soft(out).not.toMatch(/warning|could not be made/);
      const [deletion = 'none'] = /sudo rm -r .*-source .*-target/.exec(out) ?? [];
      expect(await server.run(inspect)).toContain(deletion);
      await server.run(deletion);

      await server.run(`mv ${staticKeyFile} /root/key`);
      const variables = { VAULT_TOKEN: cluster.token };
      const refused = await startMigrate(cluster, `vault ${compact} --yes`, { variables }).ended;
      expect(refused.text).toMatch(/refused seal available.*unseal\.key is missing/);
      await server.run(`mv /root/key ${staticKeyFile}`);

      await startMigrate(cluster, `vault ${compact} --yes`, { variables }).result();
      const { members } = await startMigrate(cluster, `vault ${compact} --yes --finalize`, {
        variables,
      }).result();
      expect(
        members.map(({ state, keptCopies }) => `${state} ${keptCopies?.length}`).toSorted(),
      ).toEqual(['finalized 0', 'finalized 2', 'finalized 2']);
      await expectUnharmed();
    },
  );

  test(
    'is compacted by a schedule, but not while a standby is cut off [ENROLL-1]',
    slow,
    async () => {
      const release = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
      onTestFinished(() => rm(release, { recursive: true }));
      await releaseArchive(release);
      const shared = { ...controlPrograms(), '/srv/release': release };
      const cluster = await InstalledCluster.start('openbao', { others: ['control'], shared });
      const { network, servers } = cluster;
      onTestFinished(() => network.close());
      const shell = await ControlShell.open(network, network.machines[3] as Machine);
      await Promise.all([startTemporal(shell.machine), startWebhook(shell.machine)]);
      await shell.run(`cp /srv/release/*.gz .
      ${await guideBlock('--first')}
      echo ${cluster.token} >token
      cp /opt/quorumshift/examples/rollout/compaction.yaml policy.yaml
      sed -i '/^minReclaimable/d; s/1h/1s/' policy.yaml`);
      const access = '--cluster payments --token-file token --ca-file ca.pem';
      expect
        .soft(await shell.run(`quorumshift init openbao --url https://openbao-2:8200 ${access}`))
        .toMatch(/OpenBao.*compacts boltdb.*unit openbao, .* storage \/opt\/openbao\/data\/raft/s);
      for (const name of ['vault', 'openbao'])
        await shell.enroll(`${name} --ssh admin@openbao-1 ${access}`);
      const plan = async (): Promise<string> =>
        (await shell.attempt('quorumshift cluster plan payments --policy policy.yaml')).text;
      expect.soft(await plan()).not.toMatch(/warning|refused|could not be made/);

      const standby = await eventually('a standby', async () => {
        const answers = await Promise.all(
          servers.map(({ name }) => cluster.call(name, 'sys/leader')),
        );
        return servers.findLast((_, i) => answers[i]?.includes('"is_self":true') === false);
      });
      const route = (verb: 'add' | 'del'): Promise<string> =>
        standby.run(
          servers
            .filter((one) => one !== standby)
            .map(({ address }) => `ip route ${verb} blackhole ${address}`)
            .join('\n'),
        );
      await route('add');
      expect.soft(await plan()).toMatch(new RegExp(`refused +${standby.name}: `));
      await route('del');
      await cluster.untilHealthy();

      const expectUnharmed = underWrites(cluster);
      await shell.run(
        `quorumshift schedule create weekly --fleet prod --cron '0 0 29 2 *' --policy policy.yaml`,
      );
      await shell.run('quorumshift schedule trigger weekly');
      await shell.machine.until('temporal workflow describe -w cluster/payments');
      expect(await shell.run('quorumshift fleet status prod --timeout 15m')).toContain(
        '1 finalized',
      );
      await expectUnharmed();
    },
  );
});
