/** `migrate` with Consul: a cut connection, a reboot, and an inventory. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import {
  expectUninstalled,
  holdNext,
  patienceMs,
  startMigrate,
  underWrites,
  untilRescued,
} from './migrate-journey.ts';

const command = 'consul --compact --ssh admin@consul-1 --soak 1 --yes';
const isMissing = missing('machines') || missing('temporal') || missing('consul');

describe.skipIf(isMissing)('migrate', { timeout: timeLimits.longJourney }, () => {
  let cluster: InstalledCluster;
  let last: Machine;

  beforeAll(async () => {
    cluster = await InstalledCluster.start('consul');
    last = cluster.servers[2] as Machine;
    await last.run(String.raw`
      systemctl disable --now consul
      mv /opt/consul '/opt/a b;$(c)'
      mv /etc/consul.d /etc/kv.d
      sed -i 's|/opt/consul|/opt/a b;$(c)|' /etc/kv.d/consul.hcl
      sed -i 's|/consul\.d/|/kv.d/|' /usr/lib/systemd/system/consul.service
      systemctl enable --now consul`);
  }, patienceMs);
  beforeEach(() => cluster.untilHealthy());
  afterAll(() => cluster.network.close());

  test('migrate refuses a machine with an installed agent, and leaves nothing behind', async () => {
    await last.run('systemd-run -u quorumshift-agent sleep infinity');
    const { code, text } = await startMigrate(cluster, command).ended;
    await last.run('systemctl stop quorumshift-agent');
    expect([code, text]).toEqual([
      3,
      expect.stringContaining('consul-3: it has an installed agent'),
    ]);
    await expectUninstalled(cluster);
  });

  test('when a server does not start on its target, migrate rolls it back and touches no other server', async () => {
    const file = '/run/systemd/system/consul.service.d/fail.conf';
    const onlyBack = 'ExecStartPre=+/bin/grep -rq decide-rollback /var/lib/quorumshift/replicas';
    for (const server of cluster.servers) {
      await server.write(file, `[Service]\n${onlyBack}\n`);
      await server.run('systemctl daemon-reload');
    }
    const { code, text } = await startMigrate(cluster, command).ended;
    expect([code, text]).toEqual([8, expect.stringContaining('consul.service failed')]);
    for (const server of cluster.servers)
      await server.run(`rm ${file}; systemctl daemon-reload; systemctl is-active consul`);
    // Simulates a command with --rollback that was killed after one machine had recorded it.
    await last.run(`sed -i '/isRollingBack/ s/false/true/' /opt/quorumshift-migrate/job.json`);
    const { members } = await startMigrate(cluster, command).result();
    expect(members.map(({ state }) => state).toSorted()).toEqual([
      'rolled-back',
      'untouched',
      'untouched',
    ]);
    await expectUninstalled(cluster);
  });

  test('migrate compacts servers with different paths, although one loses its connection and one reboots [AVAIL-6]', async () => {
    const { network } = cluster;
    const expectUnharmed = underWrites(cluster);
    const untilStopped = await holdNext(cluster, 'ExecStopPost');
    const migrate = startMigrate(cluster, command);
    const cut = await migrate.before(untilStopped());
    await network.setReachable(cut, false);
    await cut.run('rm /run/hold');
    await untilRescued(cut);
    await cut.run('systemctl is-active consul');

    const untilStarting = await holdNext(cluster, 'ExecStartPre');
    await network.setReachable(cut, true);
    const rebooted = await migrate.before(untilStarting());
    // With the unit disabled, only the agent can start the server after the reboot.
    await rebooted.run('systemctl disable consul');
    await Promise.all([migrate.kill(), rebooted.reboot()]);
    await untilRescued(rebooted);
    await rebooted.run('systemctl is-active consul');
    await rebooted.until('test ! -e /run/nologin');

    expect((await startMigrate(cluster, command).result()).outcome).toBe('soaked');
    const { outcome, members } = await startMigrate(cluster, `${command} --finalize`).result();
    expect(outcome).toBe('finalized');
    expect(members.map(({ kept }) => kept.join())).toEqual(
      members.map(() => '/var/lib/quorumshift'),
    );
    await expectUninstalled(cluster);
    await expectUnharmed();
  });

  /** Writes an inventory, a policy and the agents' files to `kv`. @returns the options for them */
  async function initFiles(): Promise<string> {
    for (const server of cluster.servers) await server.write('/etc/tls/token', cluster.token);
    await cluster.network.operator.run(`
      rm -rf kv
      node ${process.cwd()}/bin/quorumshift.mjs init consul --url https://consul-1:8501 --dir kv \\
        --token-file $PWD/token --ca-file $PWD/tls/ca.pem --server-name server.dc1.consul
      sed -i "s|$PWD/tls|/etc/tls|; s|$PWD/token|/etc/tls/token|" kv/machines/*/*
      sed -i '/"consul-3":/,$ s|/opt/consul|/opt/a b;$(c)|' kv/inventory.yaml
      sed -i 's|/opt/consul|/opt/a b;$(c)|' kv/machines/consul-3/agent.json
      sed -i 's/finalize: manual/finalize: per-cluster/' kv/policy.yaml`);
    return '--inventory kv/inventory.yaml --policy kv/policy.yaml';
  }

  test('migrate shows the operator the output of a failed check or hook, which is stored only in one log file [OPS-7] [AVAIL-3]', async () => {
    const given = `${await initFiles()} --ssh admin@consul-1 --soak 1 --yes`;
    const { operator } = cluster.network;
    // The script joins the token from two parts, so that the configuration does not contain it.
    const script =
      'set -x; echo "$0-$1"; [ $QUORUMSHIFT_DIRECTION = back ] && systemctl start consul';
    const setStart = async (hook: object): Promise<void> => {
      const change = `const fs = require('fs'), file = process.argv[2];
        const config = JSON.parse(fs.readFileSync(file, 'utf8'));
        for (const { hooks } of Object.values(config.replicas))
          hooks.start = ${JSON.stringify(hook)};
        fs.writeFileSync(file, JSON.stringify(config));`;
      await operator.write('/tmp/change.cjs', change);
      await operator.run(
        'for file in kv/machines/*/agent.json; do node /tmp/change.cjs $file; done',
      );
    };
    await setStart({ exec: ['true'], check: ['sh', '-c', script, 'check', 'token'] });
    const refused = await startMigrate(cluster, given).ended;
    expect(refused.text).toMatch(/"start-check" command printed:\n +\| \+ echo check-token/);

    await setStart({ exec: ['sh', '-c', script, 'hook', 'token'] });
    const { text } = await startMigrate(cluster, given).ended;
    expect(text).toMatch(/"start" command printed:\n +\| hook-token/);
    await cluster.untilHealthy();
    const search = 'grep -rl hook-token /var/lib/quorumshift* || true';
    const found = await Promise.all(cluster.servers.map((server) => server.run(search)));
    expect(found.join('').trim()).toMatch(/^\S+\/output\/consul\/consul-\d\/start\.log$/);
    await startMigrate(cluster, `${given} --rollback`).ended;
    await expectUninstalled(cluster);
  });

  test('migrate finalizes a cluster from the inventory, policy and hooks that init has written', async () => {
    const files = await initFiles();
    const migrate = startMigrate(cluster, `${files} --ssh admin@consul-1 --soak 1 --yes`);
    expect((await migrate.result()).outcome).toBe('finalized');
    await expectUninstalled(cluster);
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  });
});
