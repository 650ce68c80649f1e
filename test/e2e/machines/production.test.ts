/**
 * Follows the manual steps of docs/operate/production.md, and migrates Vault with the result.
 * The checkout stands in for the unpacked archive, which test/package/release.test.ts covers.
 */
import { expect, onTestFinished, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { guideBlock, startTemporal } from './control-machine.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

const address = 'export TEMPORAL_ADDRESS=control:7233';
const files = '--inventory vault-rollout/inventory.yaml --policy vault-rollout/policy.yaml';
const operator = `${address} QUORUMSHIFT_KEY_DIR=/etc/quorumshift/keys QUORUMSHIFT_CONTROL_CONFIG=/etc/quorumshift/control.yaml`;

async function blockWith(text: string): Promise<string> {
  return `${address}\n${await guideBlock(text)}`;
}

async function copy(from: Machine, path: string, to: Machine, target: string): Promise<void> {
  const archive = await from.run(`tar -cC ${path} . | base64`);
  await to.run(`mkdir -p ${target}; base64 -d | tar -xC ${target}`, archive);
}

async function deploy(cluster: InstalledCluster, control: Machine): Promise<void> {
  for (const machine of cluster.network.machines) {
    await machine.run('ln -s /opt/quorumshift/bin/quorumshift.mjs /usr/local/bin/quorumshift');
    await machine.write('/etc/quorumshift/token', cluster.token);
  }
  await startTemporal(control);
  await control.run(await blockWith('key create'));
  await control.run(
    'quorumshift init vault --url http://vault-1:8200 --token-file /etc/quorumshift/token',
  );
  for (const server of cluster.servers) {
    const { name } = server;
    await copy(control, `${name}-keys`, server, '/etc/quorumshift/keys');
    await copy(control, `vault-rollout/machines/${name}`, server, name);
    await server.run((await blockWith('setup agent')).replaceAll('vault-1', name));
  }
  for (const { name } of cluster.servers) await control.until(`curl -sf ${name}:9465/readyz`);
  await control.until('curl -sf localhost:9466/readyz localhost:8240/');
}

async function expectMistakesFound(control: Machine, server: Machine): Promise<void> {
  const setup = async (options = '') =>
    (await server.attempt(`quorumshift setup agent ${options}`)).text;
  await server.run('cp -a /etc/quorumshift saved; chmod 600 /etc/quorumshift/token');
  await copy(control, 'vault-2-keys', server, '/etc/quorumshift/keys');
  await server.run('chown -R vault /etc/quorumshift/keys');
  expect(await setup('--from vault-1')).toMatch(
    /cannot read \/etc\/quorumshift\/token.*key of machine vault-2/s,
  );
  expect(await server.run('cat /etc/quorumshift/agent.json')).toContain('"enforce": true');
  await server.run('cp vault-1/agent.json /etc/quorumshift');
  await setup();
  expect(await server.run('cat /etc/quorumshift/agent.json')).toContain('"enforce": true');
  expect(await setup('--no-signing')).toContain('not required, although this machine has keys');
  await server.run('cp -a saved/. /etc/quorumshift');
}

test.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'the production guide leads to unprivileged services that migrate Vault on signed orders',
  { timeout: timeLimits.longJourney },
  async () => {
    const shared = {
      '/opt/quorumshift': process.cwd(),
      '/usr/bin/node': process.execPath,
      '/usr/bin/temporal': process.env[toolchains.temporal] ?? '',
    };
    const cluster = await InstalledCluster.start('vault', {
      others: ['control'],
      shared,
      isPlain: true,
    });
    onTestFinished(() => cluster.network.close());
    const [first, , , control] = cluster.network.machines as [Machine, Machine, Machine, Machine];
    const command = (words: string) => control.attempt(`${operator}; quorumshift ${words}`);
    const succeed = (words: string) => control.run(`${operator}; quorumshift ${words}`);
    await deploy(cluster, control);
    await control.run('sed -i "s,soakSeconds: 3600,soakSeconds: 0," vault-rollout/policy.yaml');
    await expectMistakesFound(control, first);

    await control.run('systemctl stop temporal');
    await first.run('systemctl restart quorumshift-agent');
    await first.until('journalctl -u quorumshift-agent | grep waiting:');
    await control.run('systemctl start temporal');
    await first.until('curl -sf localhost:9465/readyz');
    expect(await first.run('systemctl show -P NRestarts quorumshift-agent')).toBe('0');

    await control.until(`${operator}; quorumshift cluster plan vault ${files}`);
    const rollout = succeed(`cluster start vault ${files} --wait --until finalize --timeout 8m`);
    let isSoaking = false;
    const unsealing = eventually(
      'the soak',
      async () => {
        await cluster.unseal();
        await cluster.write();
        return isSoaking;
      },
      { limitMs: timeLimits.journey },
    );
    await Promise.all([rollout.finally(() => (isSoaking = true)), unsealing]);
    await cluster.unseal();
    for (const server of cluster.servers)
      await server.run('test -f /opt/vault/data/raft/wal/wal-meta.db');
    await expect.poll(() => cluster.lostKeys()).toEqual([]);

    const unsigned = await control.attempt(`${address}; quorumshift finalize vault/vault-2 --yes`);
    expect(unsigned).toMatchObject({
      code: 8,
      text: expect.stringContaining('refuses to finalize'),
    });
    await control.until(`${operator}; quorumshift audit list | grep 'refuses to finalize'`);
    expect(await succeed('audit list')).not.toMatch(/ finalize +(replica|cluster)\//);
    await succeed('finalize vault/vault-2 --yes --wait');

    await succeed(`schedule create weekly --fleet all --cron '0 3 * * 0' --paused ${files}`);
    await succeed('key revoke api');
    await expect
      .poll(async () => (await command('doctor')).text)
      .toMatch(/schedule weekly.*revoked/);
    await control.until(`${operator}; quorumshift audit list | grep schedule.untrusted`);
  },
);
