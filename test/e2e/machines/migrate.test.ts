import { expect, onTestFinished, test } from 'vitest';

import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import {
  expectUninstalled,
  holdNext,
  installation,
  onTerminal,
  startMigrate,
  underWrites,
  untilRescued,
} from './migrate-journey.ts';
import { withoutLinux } from './other-platforms.ts';

const command = 'vault --to wal --ssh admin@vault-1 --soak 1 --yes';

const isMissing = missing('machines') || missing('temporal') || missing('vault');

test.skipIf(isMissing)(
  'migrate moves Vault to WAL while a client writes, and leaves nothing after the finalize',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('vault');
    onTestFinished(() => cluster.network.close());
    const expectUnharmed = underWrites(cluster);
    const { outcome, members } = await startMigrate(cluster, command).result();
    expect(outcome).toBe('soaked');
    expect(members.map(({ storage }) => storage)).toEqual(['wal', 'wal', 'wal']);
    for (const server of cluster.servers) await server.run('grep raft_wal /etc/vault.d/vault.hcl');
    expect((await startMigrate(cluster, `${command} --finalize`).result()).outcome).toBe(
      'finalized',
    );
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);

test.runIf(isExhaustive && !isMissing && !missing('cc'))(
  'migrate moves Vault to WAL and back and finalizes a compaction without Linux’s tools, although it is killed and loses its state [AVAIL-6]',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('vault', { shared: installation() });
    onTestFinished(() => cluster.network.close());
    const variables = { TEMPORAL_ADDRESS: '127.0.0.1:1' };
    const { text: withoutTemporal } = await startMigrate(cluster, command, { variables }).ended;
    expect(withoutTemporal).toContain('127.0.0.1:1');
    expect(withoutTemporal).not.toContain('uploading');

    const untilStopped = await holdNext(cluster, 'ExecStopPost');
    const prefix = await withoutLinux(cluster.network);
    const exposed = await startMigrate(cluster, command, { prefix }).ended;
    expect(exposed.code).toBe(3);
    expect(exposed.out + exposed.text).toMatch(/needs Linux.*--trust-local-users/s);
    const trusting = `${command} --trust-local-users`;
    let migrate = startMigrate(cluster, trusting, { prefix });
    const expectUnharmed = underWrites(cluster);

    const stopped = await migrate.before(untilStopped());
    expect(await startMigrate(cluster, `${command} --state-dir other`).ended).toMatchObject({
      code: 3,
      text: expect.stringMatching(/@.* is running .*migrate/),
    });
    const status = await startMigrate(cluster, '--ssh admin@vault-1 --status', { prefix }).result();
    expect(status).toMatchObject({ outcome: 'open', isFollowed: true });
    expect(status.members.filter(({ server }) => server === 'down')).toMatchObject([
      { machine: stopped.name },
    ]);
    const asUser = await stopped.attempt('runuser -u vault cat /opt/quorumshift-migrate/tokenFile');
    expect(asUser.text).toContain('Permission denied');
    const shown = await stopped.attempt('cat /proc/[0-9]*/{cmdline,environ}; journalctl');
    expect(shown.text).not.toContain(cluster.token);
    await migrate.kill();
    await stopped.run('rm /run/hold');
    await untilRescued(stopped);
    await stopped.run('systemctl is-active vault; test -f /opt/vault/data/raft/raft.db');
    const early = await startMigrate(cluster, `${command} --finalize`).ended;
    expect(early.code).toBe(3);
    expect(early.out + early.text).toMatch(/was rolled back.*--skip raft_/s);

    // The stored token works, so that of the shell does not replace it.
    migrate = startMigrate(cluster, trusting, {
      prefix,
      variables: { VAULT_TOKEN: 'of-another-cluster' },
    });
    const migrated = await migrate.result();
    expect(migrate.said.text).not.toMatch(/uploading|VAULT_TOKEN|ECONNREFUSED/);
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
    const advice = await stopped.run(
      '/opt/quorumshift-migrate/quorumshift status --local vault/$(ls /var/lib/quorumshift/replicas/vault)',
    );
    expect(advice).not.toContain('--from-record');
    const [recover = 'false'] = /\S+ recover \S+/.exec(advice) ?? [];
    expect(await stopped.run(recover)).toContain('needs no recovery');
    await stopped.run('mv /var/lib/quorumshift /var/lib/unmounted');
    const unread = await startMigrate(cluster, `--ssh admin@${stopped.name} --status`).ended;
    expect(unread.text).toContain('has no record of the migration');
    await stopped.run('test ! -e /var/lib/quorumshift');
    expect(await startMigrate(cluster, `${command} --rollback`).ended).toMatchObject({
      code: 3,
      text: expect.stringContaining('has no record of the migration'),
    });
    await stopped.run('rm -rf /var/lib/quorumshift; mv /var/lib/unmounted /var/lib/quorumshift');
    migrate = startMigrate(cluster, 'vault --ssh admin@vault-2 --rollback --trust-local-users', {
      prefix,
    });
    expect((await migrate.result()).outcome).toBe('rolled-back');
    for (const server of cluster.servers) {
      await server.run('test -f /opt/vault/data/raft/raft.db -a -d /var/lib/quorumshift/replicas');
      expect(await server.run('cat /etc/vault.d/vault.hcl')).not.toContain('raft_wal');
    }
    await expectUninstalled(cluster);

    await cluster.untilHealthy();
    const local = onTerminal(cluster, 'vault --compact --soak 1', stopped);
    await local.answer('[yes/no]', 'yes');
    await local.answer('[finalize/rollback/later]', 'finalize');
    expect(await local.ended).toMatchObject({
      code: 0,
      out: expect.stringMatching(
        /share no lock.*quorum .*raft_. +localhost +- +down .*Finalized on this server/s,
      ),
    });
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);
