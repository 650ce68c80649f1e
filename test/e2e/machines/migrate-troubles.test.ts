/** One migration of Vault that meets one trouble after another, and says what happens. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { expectUninstalled, onTerminal, patienceMs, startMigrate } from './migrate-journey.ts';

const asking = 'vault --to wal --ssh admin@vault-1';
const command = `${asking} --yes`;
const auditLog = '/opt/vault/audit.log';

describe.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'migrate',
  { timeout: 1_500_000 },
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
