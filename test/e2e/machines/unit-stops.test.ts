/**
 * Units whose stop or start does not do what it seems to. Each test follows the remedies that it is
 * given, and then restarts the server.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { patienceMs, startMigrate } from './migrate-journey.ts';
import { transit } from './server-files.ts';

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

/** @returns its exit code, and what it has printed, on one line */
async function said(words: string): Promise<string> {
  const { code, text, out } = await migrate(words).ended;
  return `${code} ${text}${out}`.replaceAll(/\s+/g, ' ');
}

/** @returns what it has printed up to the end of the soak */
async function compacted(words = ''): Promise<string> {
  const text = await said(`--compact --soak 1 ${words}`.trim());
  expect(text).toMatch(/^0 .*"outcome": ?"soaked"/);
  const finalize = await said('--finalize');
  expect(finalize).toMatch(/^0 .*is checked and finalized.*"outcome": ?"finalized"/);
  expect(finalize).not.toMatch(/: soak|the soak/);
  await cluster.untilHealthy();
  await expect.poll(() => cluster.lostKeys()).toEqual([]);
  return text;
}

async function amendUnit(server: Machine, settings: string, name = 'site'): Promise<void> {
  const path = `/etc/systemd/system/${cluster.program}.service.d/${name}.conf`;
  await server.write(path, `[Service]\n${settings}\n`);
  await server.run('systemctl daemon-reload');
}

/** Stops the server under its old settings, and starts it under these. */
async function startWith(server: Machine, settings: string): Promise<void> {
  const { program } = cluster;
  await server.run(`systemctl stop ${program}; rm -rf /etc/systemd/system/${program}.service.d`);
  await amendUnit(server, `${settings}\n[Unit]\nStartLimitIntervalSec=0`);
  await server.run(`systemctl start ${program}`);
  // The others may call it healthy before it has read its files.
  const path = program === 'vault' ? 'sys/health' : 'status/leader';
  await eventually('its answer', async () => (await cluster.call(server.name, path)) !== null);
  await cluster.untilHealthy();
}

describe.skipIf(lacksMachines || missing('vault'))('a Vault server behind a shell', long, () => {
  const server = '/usr/bin/vault server -config=/etc/vault.d/vault.hcl';
  const wrapped = 'Type=simple\nExecStart=\nExecStart=/bin/sh /usr/local/bin/run';
  shareCluster('vault', { size: 1 });

  test('a stop that misses it moves no file, and no rollback hides that [SITE-13] [SITE-14]', async () => {
    await startWith(
      first,
      `Type=simple\nTimeoutStopSec=5\nExecStart=\nExecStart=/bin/sh -c '${server} >>/tmp/log 2>&1'`,
    );
    expect(await said('--compact --dry-run')).toMatch(
      /^[1-9].*would leave the server running.*does not pass SIGINT on.*--allow unclean-stop/,
    );
    const files = () => first.run('find /opt/vault/data/{raft,vault.db} -printf "%i %p\\n" | sort');
    const before = await files();
    const failure = await said('--compact --soak 1 --allow unclean-stop');
    expect(failure).toMatch(/^[1-9].*runs as process \d+.*vault.service is (failed|inactive)/);
    expect((await files()).split('\n')).toEqual(expect.arrayContaining(before.split('\n')));
    expect(await said('--rollback')).toMatch(/^[1-9].*runs as process \d+/);
    expect((await first.attempt('systemctl is-active vault')).text).not.toContain('activating');
    expect(await cluster.write()).toBe(true);

    await amendUnit(first, 'KillMode=control-group', 'remedy');
    const [, command = '', pid] = /"(kill -INT (\d+))"/.exec(failure) ?? [];
    await first.run(command);
    await first.until(`test ! -e /proc/${pid}`);
    expect((await migrate('--rollback').result()).outcome).toBe('rolled-back');
    await first.run('systemctl is-active vault');
    await compacted();
  });

  test('a script that passes the signal on is warned of, and its other program needs an override [SITE-11] [SITE-13]', async () => {
    await first.write(
      '/usr/local/bin/run',
      `md5sum /dev/ptmx & other=$!\n${server} & own=$!\ntrap 'kill $own $other' INT\nwait\n`,
    );
    await startWith(first, wrapped);
    const toSeal = `unreachable dport ${transit.port}`;
    await first.run(`ip rule add ${toSeal}`);
    const refusal = await said('--compact --dry-run');
    for (const name of ['unavailable-seal', 'process-manager'])
      expect.soft(refusal).toContain(`--allow ${name}`);
    await first.run(`ip rule del ${toSeal}`);
    const text = await compacted('--allow process-manager');
    expect(text).toMatch(/may also end md5sum \(\d+\), which sh runs beside the server/);
    expect(text).toMatch(/whether the stop of vault.service ends the server, which depends on sh/);
    expect(text).not.toContain('set KillMode=process');
  });

  test('a missing required unit, a reboot on failure, and a runuser that ignores the signal are refused [SITE-13] [SITE-15] [SITE-16]', async () => {
    const needed = '/etc/systemd/system/needed.service';
    const write = () => first.write(needed, '[Service]\nExecStart=/bin/sleep infinity\n');
    await write();
    const switched = `Type=simple\nUser=root\nSecureBits=\nCapabilityBoundingSet=~\nExecStart=\nExecStart=/usr/sbin/runuser -u vault -- ${server}`;
    await startWith(first, `${switched}\n[Unit]\nRequires=needed.service`);
    await first.run(`rm ${needed}`);
    await amendUnit(first, '[Unit]\nFailureAction=reboot\nOnFailure=mail.service', 'actions');
    const refusal = await said('--compact --dry-run');
    expect
      .soft(refusal)
      .toMatch(/Requires=needed.service, which has no unit file.*--allow missing-unit/);
    expect.soft(refusal).toMatch(/FailureAction=reboot.*--allow reboots-machine/);
    expect.soft(refusal).toMatch(/runuser \(\d+\) does not pass SIGINT on/);
    await write();
    await amendUnit(first, 'KillMode=control-group\n[Unit]\nOnFailure=mail.service', 'actions');
    expect(await compacted()).toContain('has OnFailure=mail.service');
  });

  test('a unit that restarts in a loop is a failed start [SITE-14]', async () => {
    const script = `[ ! -e /opt/vault/crash ] || { sleep 3; exit 1; }\nexec ${server}\n`;
    await first.write('/usr/local/bin/run', script);
    await startWith(first, `${wrapped}\nRestartSec=0`);
    await first.run('touch /opt/vault/crash');
    expect(await said('--compact --soak 1')).toMatch(/^[1-9].*restarts in a loop: vault.service/);
    await first.run('rm /opt/vault/crash');
    expect((await migrate('--rollback').result()).outcome).toBe('rolled-back');
    await cluster.untilHealthy();
  });
});

describe.skipIf(lacksMachines || missing('vault'))(
  'a Vault server with a seal of keys',
  long,
  () => {
    shareCluster('vault', { size: 1, isPlain: true });

    test('the one-shot unit that unseals it is run again [SITE-2]', async () => {
      const requests = cluster.unsealKeys.map(
        (key) => `curl -sf -X PUT -d '{"key":"${key}"}' http://127.0.0.1:8200/v1/sys/unseal`,
      );
      await first.write('/usr/local/bin/unseal', requests.join('\n'));
      await first.write(
        '/etc/systemd/system/unseal.service',
        `[Unit]\nAfter=vault.service\nPartOf=vault.service
      [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh /usr/local/bin/unseal\n`,
      );
      await first.run('systemctl daemon-reload; systemctl start unseal');
      const oldSeal = `seal "transit" { disabled = "true", address = "http://operator:${transit.port}" }`;
      await first.run(`echo '${oldSeal}' >>/etc/vault.d/vault.hcl`);
      const refusal = await said('--compact --dry-run');
      expect(refusal).not.toContain('Wants=');
      expect(refusal).toContain('--allow unavailable-seal');
      await first.run('sed -i /^seal/d /etc/vault.d/vault.hcl');
      await first.run(/"(systemctl add-wants [\w. ]+)"/.exec(refusal)?.[1] ?? 'false');
      await compacted();
    });
  },
);

describe.skipIf(lacksMachines || missing('consul'))('three Consul servers', long, () => {
  const file = '/etc/consul.d/consul.hcl';
  const forget = (server: Machine) =>
    server.run(`grep retry_join ${file} >join; sed -i /retry_join/d ${file}`);
  shareCluster('consul');

  test('one that would never notify systemd is refused, and its start is explained [SITE-14]', async () => {
    for (const server of cluster.servers) {
      await startWith(server, 'Type=notify\nTimeoutStartSec=45');
      await forget(server);
    }
    expect(await said('--compact --dry-run')).toMatch(
      /^[1-9].*Consul without retry_join never notifies it.*--allow unconfirmed-start/,
    );
    const run = migrate('--compact --soak 1 --allow unconfirmed-start');
    await run.until('systemd waits for the server’s notification');
    expect(run.said.text).toMatch(/for over 30 s; consul.service is activating \(start\)/);
    await run.kill();
    await first.run(`cat join >>${file}`);
    for (const server of [second, third]) await amendUnit(server, 'Type=exec', 'type');
    await said('--rollback');
    expect((await migrate('--compact --dry-run').ended).code).toBe(0);
  });

  test('the remedies of a plan let every server restart [SITE-2] [SITE-3] [SITE-5] [SITE-13]', async () => {
    const app = (needs: string) =>
      first.write(
        '/etc/systemd/system/app.service',
        `[Unit]\n${needs}=consul.service\n[Service]\nExecStart=/bin/sleep infinity\n`,
      );
    await app('Requires');
    await first.run('systemctl daemon-reload; systemctl start app');
    await first.write('/etc/consul.d/typo.hcl', 'log_levl = "INFO"\n');
    await amendUnit(first, 'KillSignal=SIGKILL', 'signal');
    const helper = 'ExecStartPost=/bin/sh -c "md5sum /dev/ptmx &"';
    await startWith(second, `KillMode=control-group\n${helper}`);
    await second.run(
      'mv /etc/tls/ca.pem .; cp /usr/bin/consul new; mount --bind new /usr/bin/consul',
    );
    await amendUnit(third, 'ExecStop=/usr/bin/consul leave', 'leave');
    await third.write(
      '/etc/consul.d/consul.env',
      `CONSUL_HTTP_ADDR=https://consul-3:8501\nCONSUL_CACERT=/etc/tls/ca.pem\nCONSUL_HTTP_TOKEN=${cluster.rootToken}\n`,
    );
    const refusal = await said('--compact --dry-run');
    for (const remedy of [
      'Wants= instead ("systemctl edit --full app.service")',
      'correct the file',
      'set KillSignal=SIGTERM',
      'or set KillMode=process',
      'restore that',
      'restart the servers on the new program first',
      'add retry_join with the other servers',
    ])
      expect.soft(refusal).toContain(remedy);

    await app('Wants');
    await first.write('/etc/consul.d/typo.hcl', 'log_level = "INFO"\n');
    await amendUnit(first, 'KillSignal=SIGTERM', 'signal');
    await amendUnit(second, 'KillMode=process', 'spare');
    await third.run(`cat join >>${file}`);
    await second.run('mv ca.pem /etc/tls/');
    for (const server of [second, third]) {
      await server.run('systemctl restart consul');
      await cluster.untilHealthy();
    }
    const pids = () =>
      Promise.all([
        first.run('systemctl show -P MainPID app'),
        second.run('grep -lx md5sum /proc/[0-9]*/comm | sort -V | sed -n 1p'),
      ]);
    const before = await pids();
    expect(await compacted()).not.toMatch(/3 of 2 voters/);
    expect(await pids()).toEqual(before);
  });
});

describe.skipIf(lacksMachines || missing('nomad'))('one Nomad server and client', long, () => {
  shareCluster('nomad', { size: 1 });

  test('keeps its allocation, with the signal that avoids its drain [SITE-12]', async () => {
    await first.write(
      '/etc/nomad.d/client.hcl',
      `leave_on_interrupt = true
      leave_on_terminate = true
      client {
        enabled = true
        network_interface = "eth0"
        cpu_total_compute = 2000
        options { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
        drain_on_shutdown { deadline = "5s" }
      }
      consul { client_auto_join = false }
      plugin "raw_exec" { config { enabled = true } }`,
    );
    await startWith(first, 'User=root\nType=notify');
    const Config = { command: '/bin/sleep', args: ['infinity'] };
    const TaskGroups = [{ Name: 'g', Tasks: [{ Name: 't', Driver: 'raw_exec', Config }] }];
    await cluster.put('jobs', { Job: { ID: 'j', Datacenters: ['dc1'], TaskGroups } });
    const states = async () =>
      (await cluster.call(first.name, 'allocations'))?.match(/(?<="ClientStatus":")\w+/g)?.join();
    await eventually('its allocation', async () => (await states()) === 'running');
    const task = () => first.run('grep -lx sleep /proc/[0-9]*/comm');
    const before = await task();
    const refusal = await said('--compact --dry-run');
    const [setting = ''] = /KillSignal=\w+/.exec(refusal) ?? [];
    await amendUnit(first, setting, 'signal');
    expect(await compacted()).not.toMatch(/as lost|drain/);
    expect([await states(), await task()]).toEqual(['running', before]);
    expect(await cluster.call(first.name, 'nodes')).not.toContain('ineligible');

    await startWith(first, 'User=root');
    await first.run('systemctl restart nomad');
    const isEligible = async () =>
      (await cluster.call(first.name, 'nodes'))?.includes('"eligible"');
    await eventually('its drain', async () => (await isEligible()) === false);
    const tls = 'NOMAD_CACERT=ca.pem NOMAD_CLIENT_CERT=cert.pem NOMAD_CLIENT_KEY=key.pem';
    const access = `cd /etc/tls; NOMAD_ADDR=https://nomad-1:4646 NOMAD_TOKEN=${cluster.token} ${tls}`;
    await first.until(`${access} ${/"(nomad node eligibility.*?)"/.exec(refusal)?.[1]}`);
    await eventually('its eligibility', async () => (await isEligible()) === true);
  });
});
