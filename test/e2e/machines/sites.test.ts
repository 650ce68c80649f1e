/** Sites at which a restart would do harm. Each run meets several faults, on different servers. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { patienceMs, startMigrate } from './migrate-journey.ts';

const long = { timeout: timeLimits.longJourney };
const lacksMachines = missing('machines') || missing('temporal');

let cluster: InstalledCluster;
let [first, second, third] = [] as Machine[] as [Machine, Machine, Machine];

function shareCluster(...given: Parameters<typeof InstalledCluster.start>): void {
  beforeAll(async () => {
    cluster = await InstalledCluster.start(...given);
    [first, second, third] = cluster.servers as [Machine, Machine, Machine];
  }, patienceMs);
  afterAll(() => cluster.network.close());
}

function migrate(words: string) {
  const { program } = cluster;
  return startMigrate(cluster, `${program} --ssh admin@${program}-1 --yes ${words}`);
}

/** Runs `quorumshift migrate`, which must fail. @returns what it has printed, on one line */
async function refused(words: string): Promise<string> {
  const { code, text, out } = await migrate(words).ended;
  expect(code, text).not.toBe(0);
  return `${text}${out}`.replaceAll(/\s+/g, ' ');
}

async function amendUnit(server: Machine, settings: string): Promise<void> {
  await server.write(`/etc/systemd/system/${cluster.program}.service.d/site.conf`, settings);
  await server.run('systemctl daemon-reload');
}

/**
 * Adds systemd units that depend on the server. `web` depends on it only through `app`, and `idle`
 * is not active.
 */
async function addDependents(server: Machine): Promise<void> {
  const { program } = cluster;
  const units = {
    app: `Requires=${program}`,
    web: 'PartOf=app',
    idle: `BindsTo=${program}`,
    loose: `Wants=${program}`,
  };
  for (const [name, needs] of Object.entries(units)) {
    const text = `[Unit]\n${needs}.service\n[Service]\nExecStart=/bin/sleep infinity\n`;
    await server.write(`/etc/systemd/system/${name}.service`, text);
  }
  await server.run('systemctl daemon-reload; systemctl start app web loose');
}

async function restart(server: Machine): Promise<void> {
  await server.run(`systemctl reset-failed; systemctl restart ${cluster.program}`);
  await cluster.untilHealthy();
}

describe.skipIf(lacksMachines || missing('consul'))('three Consul servers', long, () => {
  shareCluster('consul');

  test('a dry run names every fault in a unit, configuration or executable that would make a restart unsafe [SITE-2] [SITE-3] [SITE-5]', async () => {
    await third.run('sed -i /retry_join/d /etc/consul.d/consul.hcl');
    await amendUnit(third, '[Service]\nExecStop=/usr/bin/consul leave\n');
    await Promise.all(cluster.servers.map(addDependents));
    await first.write('/etc/consul.d/typo.hcl', 'log_levl = "INFO"\n');
    await amendUnit(
      second,
      '[Unit]\nConditionPathExists=/etc/license\n[Service]\nEnvironmentFile=/etc/gone\n',
    );
    await second.run('mount --bind /bin/true /usr/bin/consul');

    const text = await refused('--compact --dry-run');
    expect(text).toMatch(/also stops app.service, web.service[^,].*--allow dependent-units/);
    expect(text).toMatch(/rejects \/etc\/consul.d\/typo.hcl;.*--allow invalid-config/);
    expect(text).toContain('lacks ConditionPathExists=/etc/license, EnvironmentFile=/etc/gone');
    expect(text).toContain('/usr/bin/consul was replaced');
    expect(text).toMatch(/ExecStop of consul.service runs "leave".*--allow leaves-cluster/);

    await first.run('rm /etc/consul.d/typo.hcl');
    await second.run('umount /usr/bin/consul; touch /etc/license /etc/gone');
    await amendUnit(third, '');
  });

  test('with --allow dependent-units, a server’s dependent units run again before the next server stops [SITE-1] [SITE-2]', async () => {
    const manual = '/etc/systemd/system/app.service.d/manual.conf';
    await first.write(manual, '[Unit]\nRefuseManualStart=yes\n');
    await first.run('systemctl daemon-reload');
    expect(await refused('--compact --dry-run --allow dependent-units')).toContain(
      'app.service would stay down',
    );
    await first.run(`rm ${manual}; systemctl daemon-reload`);
    const run = migrate('--compact --soak 1 --allow dependent-units');
    expect((await run.result()).outcome).toBe('soaked');
    expect(run.said.text).toMatch(/quorum\s+or\s+seal/);
    expect(run.said.text).toMatch(/\/etc\/gone\s+changed/);
    const outages = [];
    for (const server of cluster.servers) {
      const states = await server.run('systemctl is-active app web idle');
      expect(states.split('\n')).toEqual(['active', 'active', 'inactive']);
      const timeOf = (event: string, unit: string) =>
        server.run(`systemctl show -P ${event}TimestampMonotonic ${unit}`).then(Number);
      outages.push([
        await timeOf('ActiveExit', 'consul'),
        await timeOf('ActiveEnter', 'web'),
      ] as const);
    }
    const times = outages.toSorted(([a], [b]) => a - b).flat();
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  });

  test.runIf(isExhaustive)(
    'migrate refuses a group that autopilot has shrunk, and a server whose stop signal would make it leave the group',
    async () => {
      await migrate('--finalize').result();
      await third.write('/etc/consul.d/leave.hcl', 'skip_leave_on_interrupt = false\n');
      await restart(third);
      await amendUnit(third, '[Service]\nKillSignal=SIGINT\n');
      await second.run('systemctl stop consul');
      await eventually(
        'its removal',
        async () => {
          const peers = await cluster.call(first.name, 'status/peers');
          return peers !== null && !peers.includes(second.address);
        },
        { limitMs: patienceMs },
      );
      const text = await refused('--compact --dry-run');
      expect(text).toMatch(/2 of the 3 servers.*--allow shrunken-group/);
      expect(text).toContain('(skip_leave_on_interrupt = false)');
      await restart(second);
      expect(await refused('--compact --dry-run')).not.toContain('shrunken-group');
    },
  );
});

describe.runIf(isExhaustive && !lacksMachines && !missing('consul'))(
  'a Consul server',
  long,
  () => {
    const file = '/etc/consul.d/consul.hcl';
    const move = `sed -i s,/opt/consul,/opt/consul/new, ${file}`;
    shareCluster('consul', { size: 1 });

    test('migrate refuses a server whose data_dir was edited since its start, or whose Requisite unit is inactive [SITE-15] [SITE-17]', async () => {
      await first.write('/etc/systemd/system/gate.service', '[Service]\nExecStart=/bin/true\n');
      await amendUnit(first, '[Unit]\nRequisite=gate.service\n');
      await first.run(`cp ${file} before; ${move}`);
      const text = await refused('--compact --soak 1');
      expect(text).toContain(`data_dir is "/opt/consul/new" in ${file}, but was "/opt/consul"`);
      expect(text).toContain('has Requisite=gate.service, which would not be active');
      await first.run(`cp before ${file}`);
      await amendUnit(first, '');
    });

    test('a server whose data_dir changes while it is down is not started, or is stopped at once [SITE-18]', async () => {
      const moving = (at: string): Promise<void> =>
        amendUnit(first, `[Service]\n${at}=+/bin/${move}\n`);
      await moving('ExecStopPost');
      expect(await refused('--compact --soak 1')).toMatch(/data_dir is .*It was not started/);
      await first.run('test ! -e /opt/consul/new');
      await moving('ExecStartPre');
      // The command has ended, so the agent starts the server once its configuration is restored.
      await first.run(`cp before ${file}`);
      await first.until('grep -rh "has opened /opt/consul/new/raft/raft.db" /var/lib/quorumshift');
      await first.run('systemctl show -P MainPID consul | grep -x 0');
      await first.run(`ls /opt/consul/raft{,.quorumshift-*-source}/raft.db; cp before ${file}`);
      await amendUnit(first, '');
      expect((await migrate('--compact --soak 1').result()).outcome).toBe('soaked');
      expect(await cluster.lostKeys()).toEqual([]);
    });

    test('a rollback refuses to stop a server whose edited configuration names another datacenter [SITE-17]', async () => {
      await first.run(`echo 'datacenter = "other"' >>${file}`);
      expect(await refused('--rollback')).toMatch(/datacenter is \W+other/);
      await first.run(`systemctl is-active consul; cp before ${file}`);
      expect((await migrate('--rollback').result()).outcome).toBe('rolled-back');
    });
  },
);

for (const [program, edit, found] of [
  ['nomad', 'echo region = \\"other\\" >>/etc/nomad.d/nomad.hcl', /region is \W+other/],
  ['vault', 'echo VAULT_RAFT_NODE_ID=other >>/etc/vault.d/vault.env', /NODE_ID is \W+other/],
] as const) {
  const isMissing = program === 'nomad' ? missing('nomad') : missing('vault');
  describe.runIf(isExhaustive && !lacksMachines && !isMissing)(
    `${program}’s identity`,
    long,
    () => {
      shareCluster(program);

      test('the site check accepts a touched configuration file, and refuses a changed identity on every server [SITE-17]', async () => {
        for (const server of cluster.servers) await server.run(`touch /etc/${program}.d/*`);
        const { code, text, out } = await migrate('--compact --dry-run').ended;
        expect(code, text).toBe(0);
        expect(out.match(/"measured": "it would"/g)).toHaveLength(3);
        for (const server of cluster.servers) await server.run(edit);
        const refusal = await refused('--compact --dry-run');
        expect(refusal.match(new RegExp(found, 'g'))?.length).toBeGreaterThanOrEqual(3);
      });
    },
  );
}

describe.runIf(isExhaustive && !lacksMachines && !missing('vault'))('a Vault server', long, () => {
  const file = '/etc/vault.d/vault.hcl';
  shareCluster('vault', { size: 1 });

  async function renderTo(path: string): Promise<void> {
    await first.write(
      '/usr/local/bin/run-vault',
      `#!/bin/sh\nto=${path}\ncat ${file} >$to\nexec /usr/bin/vault server -config=$to\n`,
    );
    await first.run('chmod 755 /usr/local/bin/run-vault');
    await amendUnit(
      first,
      '[Service]\nRuntimeDirectory=vault\nExecStart=\nExecStart=/usr/local/bin/run-vault\n',
    );
    await restart(first);
  }

  test('migrate refuses a configuration that is rendered at each start, and if that is allowed, restarts the server when the file vanishes', async () => {
    await renderTo('/opt/vault/rendered.hcl');
    expect(await refused('--to wal --dry-run')).toMatch(/rendered at each start.*--server-config/);
    await renderTo('/run/vault/vault.hcl');
    await addDependents(first);
    expect(await refused('--to wal --allow rendered-config,dependent-units')).toContain(
      'does not exist',
    );
    await first.run('for unit in vault app web; do systemctl is-active $unit; done');
    await cluster.untilHealthy();
    await migrate('--rollback').ended;
    await first.run('systemctl stop app; test -f /opt/vault/data/raft/raft.db');
  });

  test('finalize is refused while the configuration template no longer selects WAL, and a rollback restores the template’s original line', async () => {
    await first.run(`sed -i '/^storage/a\\  raft_wal = "false"' ${file}; cp ${file} before`);
    const run = migrate(`--to wal --soak 1h --server-config ${file}`);
    await run.before(first.until('grep \'raft_wal = "true"\' /run/vault/vault.hcl'));
    await first.run(`cp ${file} after; cp before ${file}`);
    await run.until('no longer selects wal');
    await run.kill();
    expect(await refused('--finalize')).toContain('it needs raft_wal = "true"');
    await first.run(`cp after ${file}`);
    expect((await migrate('--rollback').result()).outcome).toBe('rolled-back');
    await first.run(`cmp before ${file}`);
  });

  test('after the agent has failed to start a server, systemd’s start limit does not block the operator’s own start', async () => {
    await amendUnit(first, '[Unit]\nStartLimitIntervalSec=1h\n');
    await restart(first);
    await first.run(
      'cp /etc/vault.d/vault.env env; echo VAULT_TOKEN=expired >/etc/vault.d/vault.env',
    );
    expect(await refused('--to wal --soak 1')).toContain('start hook');
    await first.until('systemctl show -P ActiveState vault | grep -E "inactive|failed"');
    await first.run('cp env /etc/vault.d/vault.env; systemctl start vault');
    await cluster.untilHealthy();
    expect(await cluster.lostKeys()).toEqual([]);
  });

  test('migrate reports a server that already uses WAL but whose configuration no longer selects it', async () => {
    await migrate('--to wal').result();
    await migrate('--finalize').result();
    await first.run(`cp before ${file}`);
    expect((await migrate('--to wal').ended).out).toContain('no longer selects wal');
  });
});

describe.runIf(isExhaustive && !lacksMachines && !missing('vault'))(
  'a Vault server that is unsealed by hand',
  long,
  () => {
    const file = '/etc/vault.d/vault.hcl';
    shareCluster('vault', { size: 1, isPlain: true });

    test('migrate refuses a server whose TLS key does not match its certificate', async () => {
      const listener =
        'listener "tcp" { tls_cert_file = "/etc/tls/ca.pem", tls_key_file = "/etc/tls/key.pem" }';
      await first.run(`cp ${file} before; echo '${listener}' >>${file}`);
      const text = await refused('--compact --dry-run');
      await first.run(`cp before ${file}`);
      expect(text).toMatch(/key.pem does not match.*--allow invalid-config/);
      expect(text).not.toContain('policy accepts');
    });

    test('migrate announces how many unseal keys it needs, counts those entered, and withdraws its warning once Vault is unsealed', async () => {
      const run = migrate('--compact --soak 1');
      await run.until('0 of 3 keys entered');
      expect(run.said.text).toMatch(/3 of 5 key holders.*again for a rollback.*Save a snapshot/s);
      await cluster.unseal(2);
      await run.until('2 of 3 keys entered');
      await run.until('warning: it is sealed');
      await cluster.unseal();
      expect((await run.result()).outcome).toBe('soaked');
      expect(run.said.text).toContain('no longer applies');
      await migrate('--finalize').result();
    });

    test('for a Vault server that stores its data in Consul, migrate suggests migrating Consul instead', async () => {
      // Vault keeps running while it waits for Consul.
      await first.write(
        file,
        'disable_mlock = true\nstorage "consul" {}\nlistener "tcp" { tls_disable = true }\n',
      );
      await amendUnit(first, '[Service]\nType=exec\n');
      await first.run('systemctl reset-failed; systemctl restart vault');
      expect(await refused('--compact --dry-run')).toContain('quorumshift migrate consul');
    });
  },
);
