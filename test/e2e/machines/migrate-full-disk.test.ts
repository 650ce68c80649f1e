import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';

import { expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { expectUninstalled, onTerminal, startMigrate, underWrites } from './migrate-journey.ts';

const command = 'vault --compact --ssh admin@vault-1 --soak 1';
const data = '/opt/vault/data';
const isSkipped = missing('machines') || missing('temporal') || missing('vault');
const limits = { timeout: timeLimits.longJourney };

/** Moves the server's data to a small disk, and makes it cut its log soon. */
async function giveDisk(cluster: InstalledCluster, server: Machine, mkfs: string): Promise<void> {
  const image = `${cluster.network.operator.directory}/${server.name}.img`;
  execFileSync('sh', ['-c', `truncate -s 700M "$0"; ${mkfs} -q "$0"`, image]);
  const device = execFileSync('losetup', ['--find', '--show', image]).toString().trim();
  const { rdev } = statSync(device);
  try {
    await server.run(`
      systemctl stop vault
      mknod /dev/data b ${rdev >> 8} ${rdev & 255}
      mv ${data} /opt/before; mkdir ${data}; mount /dev/data ${data}; cp -a /opt/before/. ${data}
      sed -i '/node_id/a trailing_logs = 20\\nsnapshot_threshold = 20\\nsnapshot_interval = "5s"' /etc/vault.d/vault.hcl
      systemctl start vault`);
  } finally {
    // A mounted device is detached when its machine ends.
    execFileSync('losetup', ['--detach', device]);
  }
}

/** Writes `count` secrets of 100 KB each. curl expands the range. @returns their keys */
async function writeSecrets(
  cluster: InstalledCluster,
  name: string,
  count: number,
): Promise<string[]> {
  await cluster.put(`kv/${name}-[1-${count}]-key`, { value: randomBytes(50_000).toString('hex') });
  return Array.from({ length: count }, (_, i) => `${name}-${i + 1}-key`);
}

async function bloat(cluster: InstalledCluster): Promise<void> {
  const keys = await writeSecrets(cluster, 'old', 1400);
  await cluster.put(`kv/old-[1-${keys.length}]-key`, { value: 'small' });
}

async function leaveFree(server: Machine, kib: number): Promise<void> {
  const free = `$(($(stat -fc '%a * %S' ${data})))`;
  await server.run(`
    rm -f ${data}/filler*; sync -f ${data}
    fallocate -l $((${free} - ${Math.max(kib, 512)} * 1024)) ${data}/filler
    ${kib === 0 ? `dd if=/dev/zero of=${data}/filler2 bs=4k oflag=sync || true` : ''}
    test ${free} -lt ${(kib + 200) * 1024}`);
}

async function bloatedCluster(): Promise<InstalledCluster> {
  const cluster = await InstalledCluster.start('vault');
  onTestFinished(() => cluster.network.close());
  for (const [i, server] of cluster.servers.entries())
    await giveDisk(cluster, server, i === 1 ? 'mkfs.xfs' : 'mkfs.ext4 -m 0');
  await cluster.untilHealthy();
  await bloat(cluster);
  return cluster;
}

test.skipIf(isSkipped).each([
  ['--rollback', 'rolled-back'],
  ['--finalize', 'finalized'],
])(
  'three Vault servers with less than 1 MiB free are compacted, take a burst, and end with %s [SPACE-4] [SPACE-5]',
  limits,
  async (decision, outcome) => {
    const cluster = await bloatedCluster();
    for (const server of cluster.servers) await leaveFree(server, 800);
    const expectUnharmed = underWrites(cluster);
    if (decision === '--rollback') {
      expect(await startMigrate(cluster, `${command} --yes`).ended).toMatchObject({
        code: 3,
        text: expect.stringContaining('--allow trim-source'),
      });
      const soaked = await startMigrate(cluster, `${command} --yes --allow trim-source`).result();
      for (const one of soaked.members) expect(one.bytesBefore).toBeGreaterThan(5 * one.bytesAfter);
    } else {
      const migrate = onTerminal(cluster, command);
      await migrate.answer('Plan again with trim-source?', 'yes');
      await migrate.answer('and soak for', 'yes');
      await migrate.answer('[finalize/rollback/later]', 'later');
      expect((await migrate.ended).code).toBe(0);
    }

    cluster.acknowledged.push(...(await writeSecrets(cluster, 'burst', 300)));
    await cluster.untilHealthy();
    const ended = await startMigrate(cluster, `${command} --yes ${decision}`).result();
    expect(ended.outcome).toBe(outcome);
    await expectUnharmed();
    await cluster.untilHealthy();
    await expectUninstalled(cluster);
    for (const server of cluster.servers)
      expect(await server.run('journalctl -u vault | grep -ci "no space left" || true')).toBe('0');
  },
);

test.skipIf(isSkipped)(
  'a cluster that is down on full disks is trimmed and started [SPACE-7]',
  limits,
  async () => {
    const cluster = await bloatedCluster();
    for (const server of cluster.servers) await leaveFree(server, 0);
    for (const server of cluster.servers.slice(1)) await server.run('systemctl stop vault');
    await eventually('no leader', async () => !(await cluster.write()));
    const named = await startMigrate(cluster, `${command} --dry-run --allow trim-source`).ended;
    expect(named.code).toBe(3);
    expect(named.text).toMatch(
      /vault-1: the disk at \/opt\/vault\/data is full.*systemctl stop vault/,
    );
    expect(named.text).toMatch(/vault-3: the disk .* vault is down/);
    await expectUninstalled(cluster);

    await cluster.servers[0]?.run('systemctl stop vault');
    const migrate = onTerminal(cluster, command);
    await migrate.answer('Trim and start', 'yes');
    await migrate.answer('and soak for', 'no');
    await migrate.ended;
    await cluster.untilHealthy();
    expect([await cluster.write(), await cluster.lostKeys()]).toEqual([true, []]);
  },
);

test.skipIf(isSkipped)(
  'servers whose full disk has no room for the agent are trimmed from memory [SPACE-7]',
  limits,
  async () => {
    const cluster = await InstalledCluster.start('vault');
    onTestFinished(() => cluster.network.close());
    for (const server of cluster.servers) {
      await giveDisk(cluster, server, 'mkfs.ext4');
      await server.run(`mkdir ${data}/agent /srv/agent; mount --bind ${data}/agent /srv/agent`);
    }
    await cluster.untilHealthy();
    await cluster.write();
    /** Stops the server, and fills its disk. No tree reaches the pages at the end of a file. */
    const fill = async (server: Machine): Promise<void> => {
      await server.run(
        `systemctl stop vault; rm -f ${data}/filler*; fallocate -l 550M ${data}/vault.db`,
      );
      await leaveFree(server, 0);
    };
    const onOneDisk = `${command} --remote-dir /srv/agent`;
    for (const full of [cluster.servers, cluster.servers.slice(2)]) {
      for (const server of full) await fill(server);
      if (full.length === 1) await eventually('a leader', () => cluster.write());
      const named = await startMigrate(cluster, `${onOneDisk} --yes`).ended;
      expect(named.text).toMatch(/from memory.*vault-3: the disk .* down.*--allow trim-source/s);
      const migrate = onTerminal(cluster, onOneDisk);
      await migrate.answer('Trim and start', 'yes');
      await migrate.answer('and soak for', 'no');
      await migrate.ended;
      await cluster.untilHealthy();
    }
    expect([await cluster.write(), await cluster.lostKeys()]).toEqual([true, []]);
    for (const server of cluster.servers)
      expect(await server.run('find /run /srv/agent -maxdepth 1 -name "quorumshift*"')).toBe('');
  },
);

test.skipIf(isSkipped)(
  'a disk that fills in the soak holds the rollout until its server is trimmed or finalized [SPACE-6]',
  limits,
  async () => {
    const cluster = await bloatedCluster();
    for (const server of cluster.servers) await leaveFree(server, 25 * 1024);
    const held = await startMigrate(cluster, `${command} --yes --allow low-space`).ended;
    expect(held).toMatchObject({ code: 8, text: expect.stringContaining('running out of space') });
    expect(held.out.match(/"untouched"/g)).toHaveLength(2);

    const migrate = onTerminal(cluster, command);
    for (const [i, answer] of ['trim', 'finalize', 'wait'].entries()) {
      const isAsked = async (): Promise<boolean> =>
        migrate.said.out.split('get room?').length > i + 1;
      await migrate.before(eventually('an offer', isAsked, { limitMs: timeLimits.journey }));
      await migrate.answer('[trim/finalize/wait]', answer);
    }
    await migrate.answer('[finalize/rollback/later]', 'later');
    await migrate.ended;

    // The last server still has its whole old copy. It crashes, or only fails to append.
    const value = randomBytes(50_000).toString('hex');
    const stopIfFull = `journalctl -u vault | grep -c 'no space left' && systemctl stop vault`;
    await eventually(
      'a full disk',
      async () => {
        for (let i = 0; i < 10; i += 1)
          await cluster.call('vault-1', `kv/${randomUUID()}`, { value });
        const ends = await Promise.all(cluster.servers.map((one) => one.attempt(stopIfFull)));
        return ends.some(({ code }) => code === 0);
      },
      { limitMs: timeLimits.journey },
    );
    const helped = startMigrate(cluster, `${command} --yes --allow trim-source`);
    await helped.until('vault is starting');
    await cluster.untilHealthy();
    await helped.ended;
    const ended = await startMigrate(cluster, `${command} --yes --finalize`).result();
    expect([ended.outcome, await cluster.lostKeys()]).toEqual(['finalized', []]);
  },
);
