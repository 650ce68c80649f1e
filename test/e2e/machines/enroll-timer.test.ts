/** Vault and Consul share three machines, which are all replaced. The timer is the manual's. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { releaseArchive } from '../../setup/release-archive.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import type { Ran } from './computer.ts';
import {
  controlPrograms,
  ControlShell,
  guideBlock,
  installedOn,
  shown,
  startTemporal,
} from './control-machine.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

const isMissing =
  missing('machines') || missing('temporal') || missing('vault') || missing('consul');

type Three = [Machine, Machine, Machine];

const stableName = 'vault.example.com';
const payments = `vault --ssh admin@${stableName} --cluster payments --token-file vault-token --ca-file ca.pem`;
const catalog = `consul --ssh admin@${stableName} --cluster catalog --token-file consul-token --user root`;

async function startSite(): Promise<{
  vault: InstalledCluster;
  consul: InstalledCluster;
  shell: ControlShell;
}> {
  const release = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
  onTestFinished(() => rm(release, { recursive: true }));
  await releaseArchive(release);
  const vault = await InstalledCluster.start('vault', {
    others: ['vault-4', 'vault-5', 'vault-6', 'control'],
    shared: {
      ...controlPrograms(),
      '/srv/release': release,
      '/usr/bin/consul': process.env[toolchains.consul] ?? '',
    },
  });
  const { network } = vault;
  onTestFinished(() => network.close());
  const shell = await ControlShell.open(network, network.machines[6] as Machine);
  const [consul] = await Promise.all([
    InstalledCluster.startOn('consul', network, { servers: [...vault.servers] }),
    startTemporal(shell.machine),
  ]);
  await shell.run(`cp /srv/release/*.gz .
    ${await guideBlock('--first')}
    systemctl stop quorumshift-api
    echo ${vault.token} >vault-token; echo ${consul.token} >consul-token
    ssh-keygen -q -t ed25519 -N '' -f ca
    echo "@cert-authority * $(cat ca.pub)" >.ssh/known_hosts
    echo '{ compact: true, soakSeconds: 0, finalize: auto, stopLeader: true }' >policy.yaml`);
  return { vault, consul, shell };
}

async function certify(shell: ControlShell, machine: Machine): Promise<void> {
  const { name, address } = machine;
  await shell.machine.write(
    '/root/host.pub',
    await machine.run('cat /etc/ssh/ssh_host_ed25519_key.pub'),
  );
  const signing = `ssh-keygen -q -s ca -h -I ${name} -n ${stableName},${name},${address} host.pub`;
  await machine.write('/etc/ssh/cert.pub', await shell.run(`${signing}; cat host-cert.pub`));
  await machine.run(
    'echo HostCertificate /etc/ssh/cert.pub >>/etc/ssh/sshd_config; systemctl restart ssh',
  );
}

/** Each login to the stable name reaches the next of these machines, as with round-robin DNS. */
async function pointNameAt(shell: ControlShell, machines: readonly Machine[]): Promise<void> {
  await shell.machine.write(
    '/root/rotate',
    `all=(${machines.map(({ address }) => address).join(' ')}); echo >>/root/logins
    exec 3<>/dev/tcp/\${all[$(wc -l </root/logins) % ${machines.length}]}/22
    cat <&3 & exec >&-; cat >&3; kill $!`,
  );
  await shell.machine.write(
    '/root/.ssh/config',
    `Host ${stableName}\nProxyCommand bash /root/rotate 2>/dev/null\n`,
  );
}

/** Starts the timer's service, without waiting for the hour. */
async function tick({ machine }: ControlShell): Promise<Ran> {
  await machine.attempt('systemctl start enroll-payments');
  const text = await machine.run(
    'journalctl --sync; journalctl -o cat -u enroll-payments --cursor-file /root/cursor',
  );
  if (process.env['QUORUMSHIFT_SHOW_OUTPUT'] === '1') console.log(text);
  const [code] = await shown([machine], 'enroll-payments', 'ExecMainStatus');
  return { code: Number(code), text };
}

const ended = (code: number, text: RegExp): object => ({
  code,
  text: expect.stringMatching(text) as unknown,
});

test.skipIf(isMissing)(
  'clusters whose servers are all replaced stay enrolled, and are compacted [ENROLL-1] [ENROLL-4] [ENROLL-7]',
  { timeout: timeLimits.exhaustive },
  async () => {
    const { vault, consul, shell } = await startSite();
    const old = vault.network.machines.slice(0, 3) as Three;
    const fresh = vault.network.machines.slice(3, 6) as Three;
    const revoked = (): Promise<string> =>
      shell.run(`awk '$1 == "revoked" { print $2 }' /etc/quorumshift/keys/trusted-keys | xargs`);
    for (const machine of [...old, fresh[0], fresh[1]]) await certify(shell, machine);
    await pointNameAt(shell, old);
    await shell.enroll(`${payments} --label env=prod --user root`);
    await shell.enroll(`${catalog} --label env=prod`);
    await shell.run(`${await guideBlock('OnCalendar', 'enroll')}
      systemctl stop enroll-payments.timer
      quorumshift schedule create weekly --fleet prod --label env=prod --every 7d --paused \
        --follow-inventory --policy policy.yaml`);
    const pids = await shown(old, 'quorumshift-agent', 'MainPID');
    expect.soft(await tick(shell)).toEqual(ended(0, /enrolled already/));
    expect.soft(await shown(old, 'quorumshift-agent', 'MainPID')).toEqual(pids);

    await Promise.all(
      [vault, consul].map(async (cluster) => {
        for (const machine of fresh) await cluster.add(machine);
      }),
    );
    for (const [i, machine] of old.entries()) {
      await consul.call(machine.name, 'agent/leave', {});
      await machine.run('systemctl stop vault consul');
      for (const cluster of [vault, consul]) cluster.servers.shift();
      // The last one stays as a dead voter.
      if (i < 2) await vault.put('sys/storage/raft/remove-peer', { server_id: `raft_${'ab'[i]}` });
      await consul.untilHealthy();
    }
    await Promise.all([old[1].powerOff(), old[2].powerOff()]);
    await pointNameAt(shell, fresh.slice(0, 2));
    expect
      .soft((await tick(shell)).text)
      .toMatch(/enroll.refused.*an\s+agent\s+has\s+run\s+on\s+vault-1/s);

    await old[0].powerOff();
    // Temporal forgets the old agents at once.
    await shell.run('systemctl restart temporal');
    await shell.machine.until('temporal operator namespace describe -n default');
    expect
      .soft(await tick(shell))
      .toEqual(
        ended(
          8,
          /raft_c stays in the inventory.*raft_f gets no agent.*Host key verification failed/s,
        ),
      );
    expect.soft(await installedOn(fresh[2])).toBe('');
    expect.soft(await shell.run('quorumshift inventory get')).toMatch(/raft_c.*raft_d.*raft_e/s);
    expect.soft(await vault.call('vault-4', 'sys/storage/raft/configuration')).toContain('raft_c');
    expect.soft(await revoked()).toBe('');

    await certify(shell, fresh[2]);
    const [option] = /--replaces \S+/.exec(await shell.refusal(catalog)) ?? [];
    const slowed = shell.start(`quorumshift enroll ${catalog} ${option} --yes`);
    await slowed.until('vault-6: install');
    await shell.run('systemctl kill -s STOP quorumshift-control');
    await slowed.until('vault-6: waiting for its agent, which could not be asked');
    await shell.run('systemctl kill -s CONT quorumshift-control');
    expect.soft(await slowed.ended).toMatchObject({ code: 0 });
    expect.soft(await revoked()).toBe('vault-1 vault-2');

    await vault.put('sys/storage/raft/remove-peer', { server_id: 'raft_c' });
    expect
      .soft(await tick(shell))
      .toEqual(ended(0, /key of vault-3 is revoked.*still has the agents’ token/));
    expect.soft(await revoked()).toBe('vault-1 vault-2 vault-3');
    expect
      .soft(await shell.run('quorumshift inventory get'))
      .toMatch(/payments.*env: prod.*catalog.*env: prod/s);
    expect.soft(await tick(shell)).toEqual(ended(0, /enrolled already/));

    await shell.run('quorumshift schedule trigger weekly');
    await shell.machine.until('temporal workflow describe -w fleet/prod');
    expect(await shell.run('quorumshift fleet status prod --timeout 20m')).toContain(
      '2 clusters: 2 finalized',
    );
    expect([...(await vault.lostKeys()), ...(await consul.lostKeys())]).toEqual([]);
  },
);
