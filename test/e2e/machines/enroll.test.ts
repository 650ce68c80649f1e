/** Follows the beginning of docs/operate/production.md, from the release archive. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { releaseArchive } from '../../setup/release-archive.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import { TestBrowser } from '../../web/browser.ts';
import {
  controlPrograms,
  ControlShell,
  guideBlock,
  installedOn,
  shown,
  startTemporal,
  startWebhook,
} from './control-machine.ts';
import { laterEvents, periodicToken } from './enroll-year.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { underWrites } from './migrate-journey.ts';
import { ports } from './server-files.ts';

const isMissing =
  missing('machines') ||
  missing('temporal') ||
  missing('vault') ||
  missing('consul') ||
  missing('chromium');

/** Starts Vault, Consul and the control machine. Consul shares vault-2 and vault-3 with Vault. */
async function startSite() {
  const release = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
  onTestFinished(() => rm(release, { recursive: true }));
  await releaseArchive(release);
  const shared = {
    ...controlPrograms(),
    '/srv/release': release,
    '/usr/bin/consul': process.env[toolchains.consul] ?? '',
  };
  const vault = await InstalledCluster.start('vault', {
    others: ['consul-1', 'control', ...(isLong ? ['vault-4'] : [])],
    shared,
  });
  const { network } = vault;
  onTestFinished(() => network.close());
  const shell = await ControlShell.open(network, network.machines[4] as Machine);
  const [consul] = await Promise.all([
    InstalledCluster.startOn('consul', network, { servers: network.machines.slice(1, 4) }),
    startTemporal(shell.machine),
    startWebhook(shell.machine),
    bloat(vault),
  ]);
  await shell.run(`cp /srv/release/*.gz .
    cat .ssh/id_ed25519 >>ca.pem
    export VAULT_TOKEN=the-operators-own VAULT_CACERT=/root/ca.pem`);
  return { vault, consul, shell, servers: network.machines.slice(0, 4) };
}

async function bloat(vault: InstalledCluster): Promise<void> {
  for (const value of [randomBytes(75_000).toString('base64'), 'small'])
    for (let i = 0; i < 25; i += 1) await vault.put(`kv/large-${i}`, { value });
}

/**
 * Creates the tokens with the guide's commands. They run in a subshell, so that no later command
 * has an administrator's token.
 */
async function createTokensAsGuided(
  shell: ControlShell,
  { vault, consul }: Record<'vault' | 'consul', InstalledCluster>,
): Promise<void> {
  const { auth } = await vault.put<{ auth: { client_token: string } }>('auth/token/create', {});
  const { SecretID } = await consul.put<{ SecretID: string }>('acl/token', {
    Policies: [{ Name: 'global-management' }],
  });
  await shell.run(`(
    export VAULT_ADDR=https://vault-1:${ports.vault} VAULT_TOKEN=${auth.client_token}
    export CONSUL_HTTP_ADDR=https://consul-1:${ports.consul} CONSUL_HTTP_TOKEN=${SecretID} CONSUL_CACERT=ca.pem
    ${await guideBlock('--print-policy')}
  )`);
  // The later events wait for a token's period to pass.
  if (isLong) await shell.run(`echo ${await periodicToken(vault)} >vault-token`);
  vault.token = await shell.run('cat vault-token');
}

async function enrollAsGuided(shell: ControlShell): Promise<string[]> {
  const printed: string[] = [];
  for (const line of (await guideBlock('enroll vault --ssh')).split('\n')) {
    const command = shell.onTerminal(line);
    await command.answer('[yes/no]', 'yes');
    const { code, out } = await command.ended;
    expect(code, out).toBe(0);
    printed.push(out);
  }
  return printed;
}

async function expectFreedOnPage(shell: ControlShell): Promise<void> {
  const { secret } = JSON.parse(await shell.run(`${await guideBlock('--role view')} -o json`)) as {
    secret: string;
  };
  const browser = await TestBrowser.start();
  onTestFinished(() => browser.close());
  const url = await shell.forwardApi();
  const page = await browser.open(`${url}/#token=${secret}`);
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await page.goto(`${url}/#/fleets/prod`);
  await page
    .getByText(/[\d.]+ MiB freed/)
    .first()
    .waitFor();
}

test.skipIf(isMissing)(
  'two clusters are enrolled, and one schedule compacts both under writes [ENROLL-1] [ENROLL-3] [ENROLL-6]',
  { timeout: isLong ? timeLimits.exhaustive : timeLimits.longJourney },
  async () => {
    const { vault, consul, shell, servers } = await startSite();
    await shell.run(await guideBlock('--first'));
    await createTokensAsGuided(shell, { vault, consul });
    const pids = () =>
      Promise.all(['vault', 'consul'].map((unit) => shown(servers, unit, 'MainPID')));
    const before = await pids();

    const [payments = '', catalog] = await enrollAsGuided(shell);
    expect(payments).toMatch(/cluster start payments.*--follow-inventory/s);
    expect(payments).not.toContain('it expires');
    expect(catalog).toMatch(
      /On vault-2, vault-3:.*needs root, because .* both vault and consul.*--allow stop-leader/s,
    );
    expect(await pids()).toEqual(before);
    expect(await shown(servers, 'quorumshift-agent', 'User')).toEqual([
      'vault',
      'root',
      'root',
      'consul',
    ]);
    const [first, second, , last] = servers as [Machine, Machine, Machine, Machine];
    const token = '/etc/quorumshift/clusters/payments/token';
    expect(await first.run(`stat -c '%U %a' ${token}; cat ${token}`)).toBe(
      `vault 600\n${vault.token}`,
    );
    expect(await first.run('cat /etc/quorumshift/clusters/payments/ca.pem')).not.toContain(
      'PRIVATE',
    );
    expect(
      await second.run(
        `stat -c %U ${token} /etc/quorumshift/keys/signing.key /var/lib/quorumshift`,
      ),
    ).toBe('root\nroot\nroot');
    expect(
      await shell.run(
        'quorumshift doctor --stored | grep -c "signed orders on .*: required" || true',
      ),
    ).toBe('4');
    await shell.run(`${/quorumshift schedule create .*/.exec(payments)?.[0]} --paused`);

    const quickly =
      's/^minReclaimable.*/waves: [{ clusters: 2 }]\\nconcurrency: { perMachine: 2 }/; s/1h/1s/';
    await shell.run(
      `sed -i '${quickly}${isLong ? '; s/: 5m/: 90s/' : ''}' /opt/quorumshift/examples/rollout/compaction.yaml`,
    );
    await shell.run(`${await guideBlock('schedule create')} --allow stop-leader`);
    const writers = [vault, consul].map(underWrites);
    await shell.run('quorumshift schedule trigger weekly');
    await shell.machine.until('temporal workflow describe -w cluster/catalog');
    expect(await shell.run('quorumshift schedule trigger weekly')).toContain('skipped this run');
    const removal = '--remove --cluster catalog --ssh admin@consul-1';
    expect(await shell.refusal(removal)).toContain('its rollout is running');
    expect(await shell.run('quorumshift fleet status prod --timeout 15m')).toContain(
      '2 clusters: 2 finalized',
    );
    for (const expectUnharmed of writers) await expectUnharmed();
    await expectFreedOnPage(shell);
    await shell.machine.until(
      `grep '"subject":"fleet/prod"' /root/notifications | grep '"kind":"ended"'`,
    );

    expect((await shell.enroll(removal)).notes.join()).toContain(
      'The schedule weekly follows the inventory: it removes catalog.',
    );
    expect(await installedOn(last)).toBe('');
    await last.run('test -s /var/lib/quorumshift/replicas/catalog/consul-1/binding.json');
    expect(await second.run('cat /etc/quorumshift/agent.json')).not.toMatch(/catalog|consul/);
    expect(await shell.enroll('vault --ssh admin@vault-1 --cluster payments')).toMatchObject({
      outcome: 'unchanged',
      ok: true,
    });
    expect(await shell.run('quorumshift inventory get')).not.toContain('catalog');
    const audit = await shell.run('quorumshift audit list --subject cluster/catalog');
    for (const action of ['enroll', 'remove'])
      expect(audit).toMatch(new RegExp(`cluster.${action}.*done`));
    if (isLong) await laterEvents(shell, vault, consul);
  },
);
