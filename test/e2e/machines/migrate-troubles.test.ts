/** One migration of Vault that meets one trouble after another, and says what happens. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { expectUninstalled, onTerminal, patienceMs, startMigrate } from './migrate-journey.ts';

const asking = 'vault --to wal --ssh admin@vault-1';
const command = `${asking} --yes`;
const auditLog = '/opt/vault/audit.log';

describe.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'migrate',
  { timeout: timeLimits.longJourney },
  () => {
    let cluster: InstalledCluster;
    let standbys: Machine[];

    beforeAll(async () => {
      cluster = await InstalledCluster.start('vault');
      standbys = cluster.servers.slice(1);
      for (const server of cluster.servers) await server.run('cp -p /etc/vault.d/vault.hcl /root');
    }, patienceMs);
    afterAll(() => cluster.network.close());

    test('prints the policy that a token lacks, having found the CA in the configuration', async () => {
      const variables = { VAULT_TOKEN: 'wrong', VAULT_CACERT: '' };
      const { text } = await startMigrate(cluster, `${command} --url https://127.0.0.1:8200`, {
        variables,
      }).ended;
      expect(text).toMatch(/the token from VAULT_TOKEN.*refuses the token.*sys\/step-down/s);
    });

    test('holds after two step-downs, and still asks while a machine is unreachable [AVAIL-7]', async () => {
      await cluster.put('sys/audit/file', { type: 'file', options: { file_path: auditLog } });
      for (const server of standbys) await server.run(`install -m 600 /dev/null ${auditLog}`);
      await cluster.newToken('50m');
      const migrate = onTerminal(cluster, asking);
      await migrate.answer('[yes/no]', 'yes');
      await migrate.until('[resume/rollback/later]');
      const cut = standbys[1] as Machine;
      await cluster.network.setReachable(cut, false);
      await migrate.until('disconnected');
      await migrate.answer('', 'later');
      const { code, out } = await migrate.ended;
      await cluster.network.setReachable(cut, true);
      expect([code, out]).toEqual([
        8,
        expect.stringMatching(/the token expires.*raft_a has stepped down twice/s),
      ]);
      expect(
        await cluster.servers[0]?.run(`journalctl -u vault | grep -c 'stepping down from active'`),
      ).toBe('2');
      expect(await cluster.write()).toBe(true);
      for (const server of standbys) await server.run(`chown vault ${auditLog}`);
    });

    test('reports a token that expires in the soak', async () => {
      const migrate = startMigrate(cluster, command);
      await migrate.until('the soak ends at');
      await cluster.put('auth/token/revoke', { token: cluster.token });
      await migrate.until('refuses the stored credentials');
      expect(migrate.said.text).not.toMatch(/status 5\d\d|ECONNREFUSED/);
    });

    test('takes the shell’s new token, and reports servers that fail in the soak', async () => {
      await cluster.newToken();
      const migrate = startMigrate(cluster, command);
      await migrate.until('replace the stored ones');
      await migrate.until('the soak ends at');
      for (const server of cluster.servers)
        await server.run('cp -p /root/vault.hcl /etc/vault.d; systemctl restart --no-block vault');
      await migrate.until('THE CLUSTER IS DOWN');
      const { code, text } = await migrate.ended;
      expect([code, text]).toEqual([8, expect.stringMatching(/log of its unit.*raft\.db/s)]);
      for (const member of ['raft_a', 'raft_b', 'raft_c'])
        expect(text).toContain(`${member} is down on`);
      expect(text).not.toMatch(/quorumshift (rollback|cluster)|abandon|--cancel/);

      const { outcome, members } = await startMigrate(cluster, `${command} --rollback`).result();
      expect(outcome).toBe('rolled-back');
      for (const { downMs } of members) expect(downMs).toBeGreaterThan(0);
      await expectUninstalled(cluster);
      await expect.poll(() => cluster.lostKeys()).toEqual([]);
    });
  },
);

test.skipIf(missing('machines') || missing('temporal') || missing('consul'))(
  'migrate asks about a reverted machine, and finalizes no server while one is down or damaged [CUT-19] [CUT-20]',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('consul');
    onTestFinished(() => cluster.network.close());
    const [, second, third] = cluster.servers as [Machine, Machine, Machine];
    const migrate = (more = '') =>
      startMigrate(cluster, `consul --compact --ssh admin@consul-1 --soak 1 --yes ${more}`.trim());
    const expectStopped = async (more: string, text: RegExp) =>
      expect(await migrate(more).ended).toMatchObject({
        code: 8,
        text: expect.stringMatching(text),
      });
    const revert = await second.snapshot();
    await cluster.untilHealthy();
    expect((await migrate().result()).outcome).toBe('soaked');
    await cluster.write();
    await revert();
    await cluster.untilHealthy();
    await expectStopped('--finalize', /has lost its part.*--allow reverted-machine/s);
    expect((await migrate('--allow reverted-machine').result()).outcome).toBe('soaked');

    const log = (await third.run('find /opt/consul -path "*/raft/raft.db"')).trim();
    await second.run('systemctl stop consul');
    await third.run(`systemctl stop consul; cp ${log} whole; truncate -s 16K ${log}`);
    await expectStopped('--finalize', /no member was finalized.*it is down.*last good copy/s);
    for (const server of cluster.servers)
      await server.run('find /opt/consul -name "*-source" | grep .');
    await third.run(`cp whole ${log}`);
    expect(await migrate('--finalize --allow unhealthy-node').ended).toMatchObject({
      code: 8,
      out: expect.stringContaining('"outcome": "finalized"'),
      text: expect.stringContaining('an earlier check found it damaged'),
    });
    await third.run('find /opt/consul -name "*-retired-*" | grep .');
    for (const server of [second, third]) await server.run('systemctl start --no-block consul');
    await cluster.untilHealthy();
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  },
);

test.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'migrate --finalize stops no server after a failed start, and names what it skips [CUT-19]',
  { timeout: timeLimits.longJourney },
  async () => {
    const cluster = await InstalledCluster.start('vault');
    onTestFinished(() => cluster.network.close());
    const compact = 'vault --compact --ssh admin@vault-1 --soak 10m';
    const failing = cluster.servers[2] as Machine;
    const hasOldCopy = 'find /opt/vault -name "*-source" | grep -q .';
    await failing.write(
      '/run/systemd/system/vault.service.d/fail.conf',
      `[Service]\nExecStartPre=+/bin/sh -c '! ${hasOldCopy}'\n`,
    );
    await failing.run('systemctl daemon-reload');
    const failed = onTerminal(cluster, compact);
    await failed.answer('[yes/no]', 'yes');
    await failed.answer('[resume/rollback/later]', 'later');
    expect(await failed.ended).toMatchObject({
      code: 8,
      out: expect.stringContaining('add --skip raft_c'),
    });

    const pids = () =>
      Promise.all(cluster.servers.map((one) => one.run('systemctl show -P MainPID vault')));
    const before = await pids();
    const refused = await startMigrate(cluster, `${compact} --yes --finalize`).ended;
    expect([refused.code, refused.out + refused.text]).toEqual([
      3,
      expect.stringMatching(/raft_a has not been migrated.*raft_c was rolled back/s),
    ]);
    const finalize = onTerminal(cluster, `${compact} --finalize --skip raft_a --skip raft_c`);
    await finalize.answer('Type the name', 'vault');
    expect(await finalize.ended).toMatchObject({
      code: 11,
      out: expect.stringMatching(/deletes the old files of raft_b.*soak of 10.*Only some servers/s),
    });
    expect(await pids()).toEqual(before);
    await expectUninstalled(cluster);
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  },
);
