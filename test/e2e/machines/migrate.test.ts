import { expect, onTestFinished, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import {
  expectUninstalled,
  holdNext,
  startMigrate,
  underWrites,
  untilRescued,
} from './migrate-journey.ts';

const command = 'vault --to wal --ssh admin@vault-1 --token-file token --soak 1 --yes';

test.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'one command moves Vault to WAL and back, although it is killed and loses its state [AVAIL-6]',
  { timeout: 1_500_000 },
  async () => {
    const cluster = await InstalledCluster.start('vault');
    onTestFinished(() => cluster.network.close());
    const untilStopped = await holdNext(cluster, 'ExecStopPost');
    let migrate = startMigrate(cluster, command);
    // The operator unseals only a server that the command has named.
    const expectUnharmed = underWrites(cluster, async () => {
      for (const { name } of cluster.servers) {
        if (!new RegExp(`${name}.* is sealed`).test(migrate.said.text)) continue;
        const status = await cluster.call(name, 'sys/seal-status');
        if (status?.includes('"sealed":true') === true) await cluster.unseal();
      }
    });

    const stopped = await migrate.before(untilStopped());
    expect(await startMigrate(cluster, `${command} --state-dir other`).ended).toMatchObject({
      code: 3,
      text: expect.stringMatching(/@.* is running .*migrate/),
    });
    const asUser = await stopped.attempt('runuser -u vault cat /opt/quorumshift-migrate/tokenFile');
    expect(asUser.text).toContain('Permission denied');
    const shown = await stopped.attempt('cat /proc/[0-9]*/{cmdline,environ}; journalctl');
    expect(shown.text).not.toContain(cluster.token);
    await migrate.kill();
    await stopped.run('rm /run/hold');
    await untilRescued(stopped);
    await stopped.run('systemctl is-active vault; test -f /opt/vault/data/raft/raft.db');

    migrate = startMigrate(cluster, command);
    const migrated = await migrate.result();
    expect(migrate.said.text).not.toContain('uploading');
    expect(migrated.outcome).toBe('soaked');
    expect(migrated.members.map(({ storage }) => storage)).toEqual(['wal', 'wal', 'wal']);
    for (const { downtimeMs, bytesBefore, bytesAfter, proof } of migrated.members) {
      expect(Math.min(downtimeMs, bytesBefore, bytesAfter)).toBeGreaterThan(0);
      expect(proof).toMatch(/[0-9a-f]{64}/);
    }
    for (const server of cluster.servers) await server.run('grep raft_wal /etc/vault.d/vault.hcl');

    await cluster.network.operator.run('rm -r state; echo wrong >wrong');
    const dryRun = startMigrate(cluster, `${command} --token-file wrong --dry-run`);
    expect((await dryRun.result()).outcome).toBe('open');
    expect(await stopped.run('cat /opt/quorumshift-migrate/tokenFile')).toBe(cluster.token);
    migrate = startMigrate(cluster, 'vault --ssh admin@vault-2 --rollback');
    expect((await migrate.result()).outcome).toBe('rolled-back');
    for (const server of cluster.servers) {
      await server.run('test -f /opt/vault/data/raft/raft.db -a -d /var/lib/quorumshift/replicas');
      expect(await server.run('cat /etc/vault.d/vault.hcl')).not.toContain('raft_wal');
    }
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);
