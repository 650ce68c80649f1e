/**
 * Servers that share their unit, their process or their way in with something else. The tests
 * change one set of machines, in order.
 */
import { readFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { ProgramName } from '../../../core/raft/programs.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { ControlShell, controlPrograms, guideBlock, startTemporal } from './control-machine.ts';
import { debianPackage } from './debian-packages.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { installation, patienceMs, startMigrate } from './migrate-journey.ts';
import { staticKeyFile } from './server-files.ts';

const lacks =
  missing('machines') ||
  missing('temporal') ||
  missing('consul') ||
  missing('nomad') ||
  missing('vault');

let cluster: InstalledCluster;
let [first, second, third, fourth, fifth, jump] = [] as Machine[] as [
  Machine,
  Machine,
  Machine,
  Machine,
  Machine,
  Machine,
];

function migrate(words: string) {
  return startMigrate(cluster, `${words} --ssh admin@consul-1 --yes`);
}

/** @returns its exit code, and what it has printed, on one line */
async function said(words: string): Promise<string> {
  const { code, text, out } = await migrate(words).ended;
  return `${code} ${text}${out}`.replaceAll(/\s+/g, ' ');
}

/** @returns what it has printed up to the end of the soak */
async function finalized(words: string): Promise<string> {
  const soak = migrate(`${words} --soak 1`);
  expect((await soak.result()).outcome).toBe('soaked');
  expect((await migrate(`${words} --finalize`).result()).outcome).toBe('finalized');
  return soak.said.text;
}

async function amendUnit(server: Machine, settings: string): Promise<void> {
  const path = `/etc/systemd/system/${cluster.program}.service.d/site.conf`;
  await server.write(path, `[Service]\n${settings}\n`);
  await server.run('systemctl daemon-reload');
}

async function restart(server: Machine): Promise<void> {
  await server.run(`systemctl reset-failed; systemctl restart ${cluster.program}`);
  await cluster.untilHealthy();
}

const logins = async (): Promise<number> =>
  Number(await jump.run('journalctl -u ssh | grep -c Accepted || true'));

const install = (machine: Machine, name: string): Promise<string> =>
  machine.run(`export DEBIAN_FRONTEND=noninteractive
    dpkg --force-unsafe-io --force-depends --unpack /srv/${name}/*.deb
    dpkg --force-unsafe-io --configure --pending`);

async function replaceCluster(program: ProgramName, servers: Machine[]): Promise<void> {
  for (const server of cluster.servers) await server.run(`systemctl stop ${cluster.program}`);
  cluster = await InstalledCluster.startOn(program, cluster.network, { servers });
}

describe.skipIf(lacks)('shared machines', { timeout: timeLimits.exhaustive }, () => {
  beforeAll(async () => {
    const shared: Record<string, string> = { ...installation(), ...controlPrograms() };
    for (const name of ['ufw', 'supervisor', 'podman'])
      shared[`/srv/${name}`] = await debianPackage(name);
    for (const [name, program] of [
      ['nomad', 'nomad'],
      ['vault', 'vault'],
      ['bao', 'openbao'],
    ] as const) {
      const path = process.env[toolchains[program]];
      if (path !== undefined) shared[`/usr/bin/${name}`] = path;
    }
    cluster = await InstalledCluster.start('consul', { size: 5, others: ['jump'], shared });
    [first, second, third, fourth, fifth, jump] = cluster.network.machines as [
      Machine,
      Machine,
      Machine,
      Machine,
      Machine,
      Machine,
    ];
  }, patienceMs);
  afterAll(() => cluster.network.close());

  test('five servers pass a jump host with "ufw limit", whatever their units [SITE-3] [SITE-11]', async () => {
    const { operator } = cluster.network;
    await install(jump, 'ufw');
    await jump.run(`update-alternatives --set iptables /usr/sbin/iptables-legacy
      sed -i s/^IPV6=yes/IPV6=no/ /etc/default/ufw
      ufw logging off; ufw allow 7233; ufw limit ssh; ufw --force enable`);
    await operator.run(`printf 'Host consul-*\\nProxyJump admin@jump\\n' >>ssh_config`);

    await second.run('systemctl stop consul; mv /opt/consul /var/lib/consul');
    await second.run('sed -i s,/opt/consul,/var/lib/consul, /etc/consul.d/*.hcl');
    await amendUnit(second, 'User=dynamic\nGroup=dynamic\nDynamicUser=yes\nStateDirectory=consul');
    await restart(second);
    await second.write('/etc/consul.d/edit.hcl', 'log_level = "WARN"\n');
    const script = 'md5sum /dev/ptmx &\nconsul agent -config-dir=/etc/consul.d | cat -n\n';
    await third.write('/usr/local/bin/run', script);
    await amendUnit(
      third,
      'ExecStart=\nExecStart=/bin/sh /usr/local/bin/run\nKillMode=control-group',
    );
    await restart(third);
    await fourth.write('/etc/consul.d/web.hcl', 'service { name = "web" }\n');
    await restart(fourth);
    const socket =
      'ports { http = 8500, https = -1 }\naddresses { http = "unix:///opt/consul/api" }';
    await fifth.write('/etc/consul.d/socket.hcl', socket);
    await restart(fifth);

    const plan = await said('consul --compact --dry-run --allow process-manager');
    expect(plan).toMatch(/^0 /);
    expect(await logins()).toBe(5);
    expect.soft(plan).not.toMatch(/was refused|rejects|not checked/);
    expect.soft(plan).toMatch(/also ends md5sum \(\d+\), because/);
    expect.soft(plan).toContain('omits the service');

    await second.write('/etc/consul.d/edit.hcl', 'log_levl = "WARN"\n');
    await operator.run('while ssh admin@jump true; do :; done');
    const refusal = await said('consul --compact --dry-run');
    expect.soft(refusal).toMatch(/refused, perhaps by a rate limit.*rejects \S+edit.hcl/);
    await second.write('/etc/consul.d/edit.hcl', 'log_level = "WARN"\n');
    await finalized('consul --compact --allow process-manager');
  });

  test('enroll passes that limit too', async () => {
    const shell = await ControlShell.open(cluster.network, jump);
    await startTemporal(jump);
    await shell.run(`printf 'Host consul-*\\nProxyJump admin@jump\\n' >.ssh/config
      printf '#!/bin/sh\\nexec node /srv/quorumshift/bin/quorumshift.mjs "$@"\\n' >/usr/bin/quorumshift
      chmod +x /usr/bin/quorumshift
      sed -i '/ufw-before-input -i lo /d' /etc/ufw/before.rules
      ufw allow from 127.0.0.1; ufw reload
      echo ${cluster.token} >token
      ${(await guideBlock('--first')).replace(/^[^]*?(?=export)/, '').replace('control:', 'jump:')}`);
    const words = '--ssh admin@consul-1 --cluster consul';
    const before = await logins();
    await shell.enroll(`consul ${words} --token-file token --ca-file ca.pem`);
    expect.soft((await logins()) - before).toBe(5);
    await shell.enroll(`--remove ${words}`);
    await jump.run('ufw disable; systemctl stop "quorumshift-*" temporal');
  });

  test('a server under supervisord or in a container needs hooks, as in the manual [SITE-11]', async () => {
    const { operator } = cluster.network;
    await jump.run('ufw disable || true');
    await fifth.run('rm -f /etc/consul.d/socket.hcl');
    // A hook that stops this unit would also end the program that an earlier test has put in it.
    await third.write('/usr/local/bin/run', 'exec consul agent -config-dir=/etc/consul.d\n');
    for (const server of cluster.servers) {
      await server.write(
        '/etc/consul.d/local.hcl',
        'ports { http = 8500 }\naddresses { http = "127.0.0.1" }',
      );
      await server.write('/root/consul-token', cluster.token);
      await restart(server);
    }
    await first.run('systemctl disable --now consul');
    await first.write(
      '/etc/supervisor/conf.d/consul.conf',
      '[program:consul]\nuser=consul\ncommand=/usr/bin/consul agent -config-dir=/etc/consul.d\n',
    );
    await install(first, 'supervisor');
    await cluster.untilHealthy();
    expect
      .soft(await said('consul --compact --dry-run'))
      .toMatch(/^[1-9].*is the unit of supervisord.*--inventory.*--allow process-manager/);

    // The machine's root is an overlay already, and it may not load programs for its cgroups.
    const storage =
      '[storage]\ndriver = "vfs"\ngraphroot = "/opt/podman"\nrunroot = "/run/podman"\n';
    await fourth.write('/etc/containers/storage.conf', storage);
    await install(fourth, 'podman');
    await fourth.run(`systemctl disable --now consul
      mkdir -p /opt/image/{usr,etc}; cd /opt/image; ln -s usr/{bin,lib,lib64} .
      systemd-run --scope podman run --detach --name consul --network host --user $(id -u consul) \\
        --ulimit nofile=1024 --ulimit nproc=1024 --cgroups disabled \\
        -v /usr:/usr:ro -v /etc/consul.d:/etc/consul.d -v /etc/tls:/etc/tls \\
        -v /opt/consul:/opt/consul \\
        --rootfs /opt/image consul agent -config-dir=/etc/consul.d`);
    await cluster.untilHealthy();
    expect
      .soft(await said('consul --compact --dry-run --unit consul-4=consul'))
      .toContain('runs in a container');

    const manual = (await readFile('docs/integrate/hooks.md', 'utf8')).split(/^```.*$/m);
    const [inventory = '', policy = '', agent = '', podman = '', command = ''] = manual.filter(
      (_, i) => i % 2 === 1,
    );
    const [head, member = ''] = inventory.split(/(?=^ +consul-1)/m);
    const members: string[] = [];
    for (const server of cluster.servers) {
      const data = await server.run('realpath $(ls -d /var/lib/consul /opt/consul 2>/dev/null)');
      const line = member.replaceAll('consul-1', server.name).replace('/opt/consul', data);
      members.push(line.replace('<node-id>', await server.run(`cat ${data}/node-id`)));
      const config = JSON.parse(
        agent
          .replace('/opt/consul', data)
          .replaceAll('supervisorctl', server === first ? '$&' : 'systemctl'),
      ) as { hooks: object };
      if (server === fourth) Object.assign(config.hooks, JSON.parse(podman));
      await operator.write(`machines/${server.name}/agent.json`, JSON.stringify(config));
    }
    await operator.write('inventory.yaml', `${head}${members.join('')}`);
    await operator.write('policy.yaml', policy);
    const manager = await first.run('systemctl show -P MainPID supervisor');
    await finalized(command.trim().replaceAll(/quorumshift migrate | --ssh.*/g, ''));
    expect(await first.run('systemctl show -P MainPID supervisor')).toBe(manager);
    await cluster.untilHealthy();
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
    await first.run('systemctl stop supervisor');
    await fourth.run('podman stop consul');
  });

  test('Nomad servers that are clients keep their allocations [SITE-3] [SITE-12]', async () => {
    await replaceCluster('nomad', [first, second, third]);
    const client = `leave_on_interrupt = true
      client {
        enabled = true
        network_interface = "eth0"
        cpu_total_compute = 2000
        options { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
        drain_on_shutdown { deadline = "5s" }
        host_volume "data" { path = "/opt/volume" }
      }
      consul { client_auto_join = false }
      plugin "raw_exec" { config { enabled = true } }`;
    for (const server of cluster.servers) {
      await server.run('mkdir /opt/volume');
      await server.write('/etc/nomad.d/client.hcl', client);
      await amendUnit(server, 'User=root');
      await restart(server);
    }
    const task = {
      Name: 't',
      Driver: 'raw_exec',
      Config: { command: '/bin/sleep', args: ['infinity'] },
    };
    const job = {
      ID: 'j',
      Datacenters: ['dc1'],
      TaskGroups: [{ Name: 'g', Count: 3, Tasks: [task] }],
    };
    await eventually(
      'three clients',
      async () =>
        (await cluster.call('consul-1', 'nodes'))?.match(/"Status":"ready"/g)?.length === 3,
    );
    await cluster.put('jobs', {
      Job: { ...job, Spreads: [{ Attribute: '${node.unique.id}', Weight: 100 }] },
    });
    const allocations = async (status: string): Promise<string[]> => {
      const all = JSON.parse((await cluster.call('consul-1', 'allocations')) ?? '[]') as {
        ID: string;
        ClientStatus: string;
      }[];
      return all.flatMap(({ ID, ClientStatus }) => (ClientStatus === status ? ID : [])).toSorted();
    };
    await eventually('three allocations', async () => (await allocations('running')).length === 3);
    await third.run('rmdir /opt/volume');
    const refusal = await said('nomad --compact --dry-run');
    expect
      .soft(refusal)
      .toMatch(/^[1-9].*this stop drains it.*KillSignal=SIGTERM.*--allow drains-client/);
    expect.soft(refusal).toContain('lacks /opt/volume');

    // What the plan says of a long stop, and of that directory.
    for (const server of cluster.servers) await amendUnit(server, 'User=root\nKillSignal=SIGTERM');
    const leader = (await cluster.call('consul-1', 'status/leader')) ?? '';
    const stopped = leader.includes(`${third.address}:`) ? second : third;
    await stopped.run('systemctl stop nomad; rmdir /opt/volume || true');
    expect((await stopped.attempt('nomad agent -config /etc/nomad.d')).text).toContain(
      'failed to validate volume',
    );
    await eventually(
      'a replaced allocation',
      async () =>
        (await allocations('lost')).length === 1 && (await allocations('running')).length === 3,
    );
    const runsTask = 'grep -qx sleep /proc/[0-9]*/comm -s';
    await stopped.run(runsTask);
    for (const server of cluster.servers) await server.run('mkdir -p /opt/volume');
    await restart(stopped);
    await stopped.until(`! ${runsTask}`);

    expect(await finalized('nomad --compact')).toContain('counts its allocations as lost');
    expect(await cluster.call('consul-1', 'nodes')).not.toContain('ineligible');
    await eventually('three allocations', async () => (await allocations('running')).length === 3);
  });

  test('Vault is not stopped without the CA of its retry_join [SITE-3]', async () => {
    await replaceCluster('vault', [first]);
    await first.run('sed -i /leader_ca/s,ca.pem,join.pem, /etc/vault.d/vault.hcl');
    expect(await said('vault --compact --dry-run')).toMatch(
      /^[1-9].*lacks \/etc\/tls\/join.pem.*missing-file/,
    );
  });

  test.skipIf(missing('openbao'))(
    'OpenBao’s seal is found through BAO_CONFIG_PATH [SITE-10]',
    async () => {
      await replaceCluster('openbao', [first]);
      await first.run('sed -i s/^seal/kms/ /etc/openbao/openbao.hcl');
      await amendUnit(
        first,
        'ExecStart=\nExecStart=/usr/bin/bao server\nEnvironment=BAO_CONFIG_PATH=/etc/openbao/openbao.hcl',
      );
      await restart(first);
      expect(await said('openbao --compact --dry-run')).toMatch(/^0 /);
      await first.run(`rm ${staticKeyFile}`);
      expect(await said('openbao --compact --dry-run')).toMatch(/^[1-9].*unseal.key is missing/);
    },
  );
});
