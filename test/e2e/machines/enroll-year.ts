/** The events of a fleet's year, which continue enroll.test.ts. Only `enroll` responds to them. */
import { readFile } from 'node:fs/promises';

import { expect } from 'vitest';

import { isLong } from '../../setup/long.ts';
import type { ControlShell } from './control-machine.ts';
import type { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

const periodSeconds = isLong ? 240 : 3_600;
const payments = 'vault --ssh admin@vault-1 --cluster payments';

export async function periodicToken(vault: InstalledCluster): Promise<string> {
  const asked = { policies: ['migrate'], period: `${periodSeconds}s` };
  const made = await vault.put<{ auth: { client_token: string } }>(
    'auth/token/create-orphan',
    asked,
  );
  return made.auth.client_token;
}

/** A trigger stands in for the next Sunday. @returns the status of that run when it has ended */
async function nextRun(shell: ControlShell): Promise<string> {
  const runId = `temporal workflow describe -w fleet/prod | awk '$1 == "RunId" { print $2 }'`;
  const before = await shell.run(runId);
  expect(await shell.run('quorumshift schedule trigger weekly')).toContain('triggered');
  await shell.machine.until(`${runId} | grep -v ${before}`);
  await shell.attempt('quorumshift fleet status prod --timeout 15m');
  await shell.machine.until('temporal workflow describe -w fleet/prod | grep COMPLETED');
  return (await shell.attempt('quorumshift fleet status prod')).text;
}

/** The schedule `weekly` has only `payments`, because `catalog` was removed. */
export async function laterEvents(
  shell: ControlShell,
  vault: InstalledCluster,
  consul: InstalledCluster,
): Promise<void> {
  const [first, , third] = vault.servers as [Machine, Machine, Machine];
  const spare = vault.network.machines[5] as Machine;
  await vault.add(spare);
  await third.run('systemctl disable --now vault');
  await vault.put('sys/storage/raft/remove-peer', { server_id: 'raft_c' });
  vault.servers.splice(2, 1);
  await vault.untilHealthy();
  await spare.run('systemctl mask --now polkit');
  const replaced = await shell.enroll(`${payments} --token-file vault-token`);
  expect(replaced).toMatchObject({ added: ['raft_d'], removed: ['raft_c'] });
  expect(replaced.notes.join()).toContain('weekly follows the inventory: it changes payments');
  expect(replaced.machines.find(({ host }) => host === spare.name)?.user).toBe('root');
  await shell.enroll(`--remove --departed --cluster payments --ssh admin@${third.name}`);

  const added = await shell.enroll(
    'consul --ssh admin@consul-1 --cluster catalog --label env=prod --token-file consul-token',
  );
  expect(added.notes.join()).toMatch(/it adds catalog.*inherit the overrides stop-leader/);
  expect(added.next).toBeNull();

  const stopped = consul.servers[2] as Machine;
  await stopped.run('systemctl stop consul');
  expect(await shell.attempt('quorumshift doctor --stored')).toMatchObject({ code: 8 });
  const health = await shell.attempt('quorumshift fleet health --check');
  expect(health.text).toMatch(/catalog.*boltdb.*payments +healthy.*boltdb/is);
  const partly = await nextRun(shell);
  for (const text of ['1 finalized', '1 skipped', 'catalog skipped'])
    expect(partly).toContain(text);
  await spare.run('grep finalized /var/lib/quorumshift/replicas/payments/*/binding.json');
  await stopped.run('systemctl start consul');
  await consul.untilHealthy();
  expect(await nextRun(shell)).toContain('2 clusters: 2 finalized');

  const { data } = await vault.put<{ data: { creation_time: number } }>('auth/token/lookup', {
    token: vault.token,
  });
  const ageSeconds = (): number => Date.now() / 1000 - data.creation_time;
  await expect
    .poll(ageSeconds, { timeout: 2_000 * periodSeconds })
    .toBeGreaterThan(2 * periodSeconds);
  await vault.put('auth/token/lookup', { token: vault.token });
  expect([...(await vault.lostKeys()), ...(await consul.lostKeys())]).toEqual([]);
  await troubles(shell, vault, first);
}

/** @param server its agent runs as `vault` */
async function troubles(
  shell: ControlShell,
  vault: InstalledCluster,
  server: Machine,
): Promise<void> {
  const token = '/etc/quorumshift/clusters/payments/token';
  await server.run(`chown root ${token}; systemctl mask --now polkit`);
  expect(await shell.refusal(payments)).toMatch(/chown \S+token.*may not stop and start/);
  await server.run(`runuser -u vault -- test -r ${token}; systemctl unmask polkit`);

  const [sink] = /^sink "file".*?^}/ms.exec(await readFile('docs/operate/enroll.md', 'utf8')) ?? [];
  const login = await periodicToken(vault);
  await server.write('/root/login', login);
  await server.write(
    '/root/agent.hcl',
    `vault { address = "https://${server.name}:8200", ca_cert = "/etc/tls/ca.pem" }
    auto_auth {
      method "token_file" { config = { token_file_path = "/root/login" } }
      ${sink}
    }`,
  );
  await server.run('systemd-run -p User=root -p Group=vault vault agent -config /root/agent.hcl');
  await server.until(`runuser -u vault -- grep -F ${login} ${token}`);
  expect(await shell.enroll(payments)).toMatchObject({ outcome: 'unchanged', ok: true });

  const copy = '/opt/vault/data/vault.db.quorumshift-retired-m1';
  await server.run(`touch ${copy}`);
  const removal = await shell.enroll('--remove --cluster payments --ssh admin@vault-1');
  const named = removal.machines
    .flatMap(({ notes }) => notes)
    .filter((note) => note.includes('kept copy'));
  expect(named).toEqual([expect.stringContaining(copy)]);
}
