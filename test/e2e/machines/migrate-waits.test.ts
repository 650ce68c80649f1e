/** `migrate` while real logins hang, or lose their connections. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { installation, patienceMs, startMigrate } from './migrate-journey.ts';

const command = 'consul --compact --ssh admin@consul-1 --soak 1 --yes';
const isMissing = missing('machines') || missing('temporal') || missing('consul');

describe.skipIf(isMissing)('migrate', { timeout: timeLimits.longJourney }, () => {
  let cluster: InstalledCluster;
  let others: [Machine, Machine];

  beforeAll(async () => {
    cluster = await InstalledCluster.start('consul', { shared: installation() });
    others = cluster.servers.slice(1) as typeof others;
  }, patienceMs);
  afterAll(() => cluster.network.close());

  test('names a stalled upload, a session that never greets and a hung runuser, and ends', async () => {
    const wrap = async (machine: Machine, tool: string, hangs: string): Promise<void> => {
      const path = `/usr/local/sbin/${tool}`;
      await machine.write(
        path,
        `#!/bin/dash\ncase "$*" in ${hangs}) until [ ! -e ${path} ]; do sleep 1; done; exit 1 ;; esac\nexec /usr/bin/${tool} "$@"\n`,
      );
      await machine.run(`chmod +x ${path}`);
      onTestFinished(async () => void (await machine.run(`rm ${path}`)));
    };
    await wrap(others[0], 'runuser', '*');
    // This comes last, because writing a file there needs `cat` too.
    await wrap(others[0], 'cat', "''");
    await others[1].write(
      '/opt/hang.cjs',
      "if (process.argv[1]?.includes('session')) require('fs').readFileSync(0);",
    );
    await others[1].run(
      'echo NODE_OPTIONS=--require=/opt/hang.cjs >/etc/hang; echo Defaults env_file=/etc/hang >/etc/sudoers.d/hang',
    );
    onTestFinished(async () => void (await others[1].run('rm /etc/sudoers.d/hang')));
    const owner = `import('/srv/quorumshift/dist/remote/machine/enrollment/storage-owner.js')
      .then((it) => it.storageOwner({ paths: ['/opt/consul'], roots: ['/opt/consul'] }))`;
    const asked = others[0].attempt('/srv/node', owner);
    const { code, text } = await startMigrate(cluster, command).ended;
    expect(code).not.toBe(0);
    for (const line of [
      'consul-2: still waiting for the upload',
      'consul-3: still waiting for the session to start',
      'consul-2: gave up waiting for the upload',
    ])
      expect(text).toContain(line);
    expect((await asked).text).toMatch(/runuser -u consul.*did not end within/);
  });

  test('reconnects beside a ControlMaster whose connection is dead, and leaves it running', async () => {
    const { operator } = cluster.network;
    await operator.run('echo ControlPath master-%h >>ssh_config');
    for (const { name } of others) {
      await operator.run(`ssh -fNM admin@${name} >/dev/null 2>&1`);
      onTestFinished(async () => void (await operator.attempt(`ssh -O exit admin@${name}`)));
    }
    const migrate = startMigrate(cluster, command);
    await migrate.until('3 of 3 voters up');
    // The packets of the present connections are dropped, as by a firewall that has forgotten them.
    for (const machine of others)
      await machine.run(`for port in $(ss -Htn state established sport 22 | sed 's/.*://'); do
        ip rule add blackhole sport 22 dport $port; done`);
    for (const { name } of others) await migrate.until(`${name}: connected again`);
    expect((await migrate.result()).outcome).toBe('soaked');
    expect(migrate.said.text).toContain('2 unknown');
    expect(migrate.said.text).not.toContain('1 of 3 voters up');
    for (const { name } of others) await operator.run(`ssh -O check admin@${name}`);
  });
});
