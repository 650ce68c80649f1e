/** A first run of `migrate`: Nomad with mutual TLS, on machines that a security team has set up. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import {
  expectUninstalled,
  holdNext,
  onTerminal,
  patienceMs,
  startMigrate,
} from './migrate-journey.ts';

const password = 'a pass $word';
const plain = 'nomad --compact --ssh admin@nomad-1 --soak 1';
const command = `${plain} --yes --sudo-password-file password`;
const elsewhere = '--remote-dir /usr/local/lib';

describe.skipIf(missing('machines') || missing('temporal') || missing('nomad'))(
  'migrate',
  { timeout: timeLimits.longJourney },
  () => {
    let cluster: InstalledCluster;
    let first: Machine;

    beforeAll(async () => {
      cluster = await InstalledCluster.start('nomad');
      first = cluster.servers[0] as Machine;
      for (const server of cluster.servers) {
        await server.run(String.raw`
        echo 'admin:${password}' | chpasswd
        printf 'admin ALL=(ALL) ALL\nDefaults log_input, !compress_io\n' >/etc/sudoers.d/admin
        echo 'Authorized use only' >/etc/banner
        echo 'Banner /etc/banner' >>/etc/ssh/sshd_config
        systemctl reload ssh
        mount -o remount,bind,noexec /opt`);
      }
      await cluster.network.operator.run(
        `echo '${password}' >password; echo 'RemoteCommand tmux' >>ssh_config`,
      );
    }, patienceMs);
    afterAll(() => cluster.network.close());

    async function refusal(words: string, variables = {}): Promise<string> {
      const { code, text } = await startMigrate(cluster, words, { variables }).ended;
      expect(code).not.toBe(0);
      return text;
    }

    test('names what sudo needs, without the banner', async () => {
      expect(await refusal(`${plain} --yes`)).toContain('nomad-1: sudo needs a password');
      await first.run('echo Defaults requiretty >/etc/sudoers.d/tty');
      expect(await refusal(command)).toMatch(/nomad-1: sudo has .*!requiretty/);
      await first.run(`echo 'Defaults:admin !requiretty' >>/etc/sudoers.d/tty`);
    });

    test('reports all that a machine lacks at once, before the upload', async () => {
      await first.run('mv /usr/bin/{tar,curl} /root');
      const text = await refusal(command);
      await first.run('mv /root/{tar,curl} /usr/bin');
      expect(text).toMatch(
        new RegExp(`lacks tar, curl.*/opt is mounted with noexec.*${elsewhere}`),
      );
      expect(text).not.toContain('uploading');
    });

    test('names the variables of a missing client certificate', async () => {
      const without = { NOMAD_CLIENT_CERT: '', NOMAD_CLIENT_KEY: '' };
      expect(await refusal(`${command} ${elsewhere}`, without)).toContain(
        'requires a client certificate; set NOMAD_CLIENT_CERT',
      );
      await expectUninstalled(cluster);
    });

    test('asks for the password, keeps secrets off the disks, and retries at the first run after a repair', async () => {
      const untilStopped = await holdNext(cluster, 'ExecStopPost');
      const migrate = onTerminal(cluster, `${plain} ${elsewhere}`);
      await migrate.answer('sudo password for admin@nomad-1', 'wrong');
      await migrate.answer('Wrong password', password);
      await migrate.until('[yes/no]');
      const holders = `grep -rlsF -e ${cluster.token} -e '${password}' /var/log /var/lib/quorumshift /usr/local/lib || true`;
      expect(await first.run(holders)).toBe('');
      await first.run('grep -rq quorumshift-key /var/log/sudo-io');
      await migrate.answer('[yes/no]', 'yes');
      const stopped = await migrate.before(untilStopped());
      await stopped.run(`echo 'log_levl = "INFO"' >/etc/nomad.d/typo.hcl; rm /run/hold`);
      await migrate.answer('[resume/rollback/later]', 'later');
      const { code, out } = await migrate.ended;
      expect([code, out]).toEqual([
        8,
        expect.stringMatching(/log of its unit.*log_levl.* is down\./s),
      ]);
      expect(out).not.toContain(password);

      await stopped.run('rm /etc/nomad.d/typo.hcl');
      expect((await startMigrate(cluster, command).result()).outcome).toBe('soaked');
      expect((await startMigrate(cluster, `${command} --finalize`).result()).outcome).toBe(
        'finalized',
      );
      await expectUninstalled(cluster);
      await expect.poll(() => cluster.lostKeys()).toEqual([]);
    });
  },
);
