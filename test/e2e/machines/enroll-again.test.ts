/**
 * Repeated runs of `enroll`, with a Temporal that requires mutual TLS. Consul and Nomad share their
 * machines. Each test continues where the last one has ended.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { proxyEnvironment } from '../../setup/process-environment.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import {
  controlPrograms,
  ControlShell,
  installedOn,
  shown,
  startTemporal,
} from './control-machine.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { installation, patienceMs, startMigrate } from './migrate-journey.ts';

const isMissing =
  missing('machines') ||
  missing('temporal') ||
  missing('consul') ||
  missing('nomad') ||
  missing('go');

const again = 'consul --ssh admin@consul-1 --cluster catalog';
const first = `${again} --token-file token --temporal-env agents.env`;
const agent = 'quorumshift-agent';
const hooks = '/etc/quorumshift/clusters/catalog/catalog-hooks';

const tlsProxy = `
const read = (name) => fs.readFileSync('/srv/tls/' + name);
const terms = { ca: read('ca.pem'), cert: read('control.pem'), key: read('control.key') };
tls.createServer({ ...terms, requestCert: true, ALPNProtocols: ['h2'] }, (outer) => {
  stream.pipeline(outer, net.connect(7233, '127.0.0.1'), outer, () => {});
}).listen(7443);`;

const controlSetup = `
mkdir /opt/quorumshift
cp -r /srv/quorumshift/{package.json,bin,dist,examples,worker} /opt/quorumshift
ln -s /srv/quorumshift/node_modules /opt/quorumshift/
ln -s /opt/quorumshift/bin/quorumshift.mjs /usr/local/bin/quorumshift
systemd-run /srv/node -e "${tlsProxy}"
export TEMPORAL_ADDRESS=control:7443 TEMPORAL_TLS_SERVER_CA_CERT_PATH=/srv/tls/ca.pem
export TEMPORAL_TLS_CLIENT_CERT_PATH=/srv/tls/control.pem
export TEMPORAL_TLS_CLIENT_KEY_PATH=/srv/tls/control.key
export QUORUMSHIFT_CONTROL_CONFIG=/etc/quorumshift/control.yaml
export QUORUMSHIFT_KEY_DIR=/etc/quorumshift/keys
printf 'TEMPORAL_TLS_CLIENT_%s_PATH=/srv/tls/operator.%s\\n' CERT pem KEY key >agents.env
echo '{ compact: true, soakSeconds: 0, stopLeader: true }' >policy.yaml
until ss -ltn | grep 7443; do sleep 0.2; done
quorumshift setup control --first
systemctl enable --now quorumshift-control`;

describe.skipIf(isMissing)('enroll', { timeout: timeLimits.longJourney }, () => {
  let built = '';
  let consul: InstalledCluster;
  let shell: ControlShell;
  let servers: [Machine, Machine, Machine];
  let spare: Machine;
  const agentPids = () => shown(servers, agent, 'MainPID');
  const inventory = async () => (await shell.attempt('quorumshift inventory get')).text;

  beforeAll(async () => {
    built = await mkdtemp(join(tmpdir(), 'quorumshift-kv-'));
    await promisify(execFile)('go', ['build', '-o', join(built, 'kv')], {
      cwd: 'examples/hashicorp-raft',
      env: proxyEnvironment(),
    });
    const programs = {
      '/usr/bin/nomad': process.env[toolchains.nomad] ?? '',
      '/usr/bin/kv': join(built, 'kv'),
    };
    const shared = { ...installation(), ...controlPrograms(), ...programs };
    consul = await InstalledCluster.start('consul', { others: ['consul-4', 'control'], shared });
    const { operator, machines } = consul.network;
    servers = machines.slice(0, 3) as typeof servers;
    spare = machines[3] as Machine;
    shell = await ControlShell.open(consul.network, machines[4] as Machine);
    await shell.machine.run(
      'base64 -d | tar -xC /srv; chmod a+r /srv/tls/*',
      await operator.run('tar -c tls | base64'),
    );
    await startTemporal(shell.machine, '127.0.0.1');
    await shell.run(
      `${controlSetup}; echo ${consul.token} >token; export CONSUL_HTTP_TOKEN=${consul.token}`,
    );
  }, patienceMs);

  afterAll(async () => {
    await consul.network.close();
    await rm(built, { recursive: true });
  });

  test('enroll is refused while the migrate command has a migration open [ENROLL-1]', async () => {
    const migrate = 'consul --compact --ssh admin@consul-1 --soak 1 --yes';
    await startMigrate(consul, migrate).result();
    expect(await shell.refusal(first)).toContain('has a migration open there');
    expect((await startMigrate(consul, `${migrate} --finalize`).result()).outcome).toBe(
      'finalized',
    );
  });

  test('enroll does not give the agents the operator’s credentials, and installs nothing unless every machine reaches Temporal [ENROLL-1] [ENROLL-3]', async () => {
    expect(await shell.refusal(again)).toMatch(
      /operator = "write".*uploading.*requires a token.*--token-file/,
    );
    expect(await shell.refusal(`${again} --token-file token`)).toMatch(
      /enroll.no-temporal.*admin@consul-3:.*--temporal-env/,
    );
    await servers[2].run('ip rule add prohibit dport 7443');
    expect(await shell.refusal(first)).toMatch(/could not reach Temporal: admin@consul-3: /);
    await servers[2].run('ip rule del prohibit dport 7443');
    const planned = await shell.enroll(`${first} --dry-run`);
    expect(planned).toMatchObject({ outcome: 'planned', added: servers.map(({ name }) => name) });
    expect(planned.notes.join()).toContain('--token-file is your own');
    expect(JSON.stringify(planned)).not.toContain(consul.token);
    for (const server of servers) expect(await installedOn(server)).toBe('');
    expect(await inventory()).toContain('no inventory yet');
  });

  test('a second enroll finishes an installation that a kill and a power loss have interrupted [ENROLL-1]', async () => {
    const killed = shell.start(`quorumshift enroll ${first} --yes`);
    await killed.until('consul-2: install');
    await servers[1].until('test -e /etc/quorumshift/agent.json');
    await Promise.all([shell.run('kill -9 $(cat pid)'), servers[1].reboot()]);
    expect(await inventory()).toContain('no inventory yet');
    await consul.untilHealthy();
    expect(await shell.enroll(`${first} --label env=prod`)).toMatchObject({
      outcome: 'enrolled',
      ok: true,
    });
    expect(await shown(servers, agent, 'User')).toEqual(['consul', 'consul', 'consul']);
    expect(await shell.refusal(first.replace('catalog', 'other'))).toContain(
      '"consul-1" has catalog/consul-1',
    );
  });

  test('enroll replaces an expired token during a rollout without restarting the agents, and keeps manual edits [ENROLL-5]', async () => {
    await shell.run(
      'quorumshift cluster start catalog --policy policy.yaml --until finalize --timeout 10m',
    );
    await servers[0]
      .run(`echo '# edited' >>${hooks}; sed -i 's/630/700/' /etc/quorumshift/agent.json
      echo 00000000-0000-0000-0000-000000000000 >/etc/quorumshift/clusters/catalog/token`);
    expect((await shell.attempt('quorumshift doctor --stored')).text).toMatch(
      /problem catalog token of consul-1: it has expired/,
    );
    const pids = await agentPids();
    await consul.newToken();
    await shell.run(`echo ${consul.token} >token`);
    const { machines } = await shell.enroll(`${again} --token-file token`);
    expect(machines.map(({ actions }) => actions.join())).toEqual(
      servers.map(() => 'replace credentials'),
    );
    expect(await agentPids()).toEqual(pids);
    await servers[0].run(`grep edited ${hooks}; grep 700 /etc/quorumshift/agent.json`);
    expect(await inventory()).toContain('env: prod');
    await shell.run('quorumshift cluster finalize catalog --yes --wait');
    await expect.poll(() => consul.lostKeys()).toEqual([]);
  });

  test('enroll is refused while an agent’s state directory is missing, until the operator disables that agent [ENROLL-2]', async () => {
    const pids = await agentPids();
    await servers[1].run(
      'mkdir /var/empty-disk; mount --bind /var/empty-disk /var/lib/quorumshift',
    );
    for (const words of [again, `${again} --remove`])
      expect(await shell.refusal(words)).toMatch(/admin@consul-2.*lacks "agent-id"/);
    expect(await agentPids()).toEqual(pids);
    await servers[1].run(`systemctl disable --now ${agent}`);
    expect((await shell.enroll(again)).machines[1]?.actions).toEqual(['start the agent']);
    await servers[1].run(`systemctl stop ${agent}; umount /var/lib/quorumshift`);
    expect(await shell.enroll(again)).toMatchObject({ ok: true });
  });

  test('a repeated enroll adds a new server, and reports and removes a server that has left the cluster', async () => {
    await shell.run(
      'quorumshift schedule create weekly --fleet all --every 7d --paused --policy policy.yaml',
    );
    const pids = await agentPids();
    await consul.add(spare);
    const grown = await shell.enroll(
      `${first} --remote-dir /usr/local/lib --listen 127.0.0.1:9465`,
    );
    await spare.until('test -d /usr/local/lib/quorumshift-agent && curl -sf localhost:9465/readyz');
    await spare.attempt(
      'quorumshift setup host --user consul --storage /opt/consul --root /tmp/image',
    );
    await spare.run('grep -r "ExecStart=/opt/quorumshift-agent/quorumshift host" /tmp/image');
    await spare.run(
      `systemctl stop ${agent}; rm -r /etc/quorumshift /usr/local/lib/quorumshift-agent/*`,
    );
    expect((await shell.enroll(first)).machines[3]?.notes.join()).toContain('that key is revoked');
    expect(grown.added).toEqual(['consul-4']);
    expect(grown.notes.join()).toContain('the schedule weekly still has the previous members');
    await consul.call(spare.name, 'agent/leave', {});
    consul.servers.pop();
    await consul.untilHealthy();
    const departed = '--remove --departed --cluster catalog --ssh admin@consul-4';
    expect(await shell.refusal(departed)).toContain('the inventory still has it');
    const shrunken = await shell.enroll(again);
    expect(shrunken.removed).toEqual(['consul-4']);
    expect(shrunken.notes.join()).toContain('consul-4 has left the cluster');
    await shell.enroll(departed);
    expect(await installedOn(spare)).toBe('');
    expect(await shell.run('quorumshift key list')).toMatch(
      /consul-3 +machine +valid.*\nconsul-4 +machine +revoked/,
    );
    expect(await inventory()).toContain('consul-3');
    expect(await agentPids()).toEqual(pids);
  });

  test('enrolling Nomad on Consul’s machines reuses their agents, which then run as root', async () => {
    const nomad = await InstalledCluster.startOn('nomad', consul.network, { servers });
    await shell.run(`echo ${nomad.token} >nomad-token`);
    const client = '--cert-file /srv/tls/operator.pem --key-file /srv/tls/operator.key';
    const { machines } = await shell.enroll(
      `nomad --ssh admin@consul-1 --token-file nomad-token ${client}`,
    );
    expect(machines[0]?.notes.join()).toContain('both consul and nomad');
    expect(await shown(servers, agent, 'User')).toEqual(['root', 'root', 'root']);
    for (const name of ['catalog', 'nomad'])
      await shell.run(`quorumshift cluster plan ${name} --policy policy.yaml`);
  });

  test('enroll installs a custom program’s hook and a storage host, and the program then migrates without a restart', async () => {
    const { address } = spare;
    await spare.write(
      '/etc/systemd/system/kv.service',
      `[Service]\nUser=kv\nExecStart=/usr/bin/kv -id n1 -address ${address}:8101 -socket /run/quorumshift/host.sock -bootstrap n1=${address}:8101\n`,
    );
    await spare.run('useradd --system kv; install -d -o kv /opt/kv');
    await shell.run(`mkdir kv; cd kv
      echo '{ version: 1, clusters: { kv: { members: { n1: { host: m1, source: "local:///opt/kv/a" } } } } }' >inventory.yaml
      echo '{ roots: [/opt/kv], hooks: { stop: { exec: [systemctl, stop, kv] }, probe: { exec: [./probe] } } }' >agent.json
      echo '{ replicas: [{ cluster: kv, member: n1, uri: "local:///opt/kv/a", create: true }] }' >host.json
      printf '#!/bin/sh\\ncurl -sf ${address}:8102/kv/first\\n' >probe`);
    await shell.enroll(
      '--inventory kv/inventory.yaml --ssh m1=admin@consul-4 --temporal-env agents.env',
    );
    expect(await shown([spare], 'quorumshift-host', 'User')).toEqual(['kv']);
    await spare.run('runuser -u kv systemctl start kv');
    await spare.until(`curl -sf -X PUT -d hello ${address}:8102/kv/first`);
    const pid = await shown([spare], 'kv', 'MainPID');
    await shell.run(
      'quorumshift start kv/n1 --host m1 --source local:///opt/kv/a --target sqlite:///opt/kv/b --soak 0 --finalize auto --wait --timeout 5m',
    );
    expect(await spare.run('quorumshift replica list')).toContain('sqlite');
    expect(await shown([spare], 'kv', 'MainPID')).toEqual(pid);
  });

  test('enroll upgrades no agent before the control worker or while its server is stopped, and undoes an upgrade that fails [ENROLL-2]', async () => {
    const versions = async () =>
      (await Promise.all(servers.map((one) => one.run('quorumshift --version')))).map((text) =>
        text.includes('99.0.0'),
      );
    await shell.run(
      `sed -i 's/"version": ".*"/"version": "99.0.0"/' /opt/quorumshift/package.json`,
    );
    expect(await shell.refusal(again)).toContain('these control workers are older');
    // Temporal forgets the previous worker at once.
    await shell.run(
      'systemctl stop quorumshift-control; systemctl restart temporal; systemctl start quorumshift-control',
    );
    await shell.machine.until('temporal operator namespace describe -n default');
    // The first machine is busy before the plan, and the last one only after it.
    await servers[0].run('systemctl stop nomad');
    const upgrade = shell.onTerminal(`quorumshift enroll ${again}`);
    await upgrade.until('No server is stopped');
    await servers[2].run('systemctl stop nomad');
    await upgrade.answer('No server is stopped', 'yes');
    const { code, out } = await upgrade.ended;
    const named = out.matchAll(/agent of (\S+) was not changed, because nomad.service is not/g);
    expect([code, ...[...named].map(([, host]) => host)], out).toEqual([0, 'consul-1', 'consul-3']);
    expect(await versions()).toEqual([false, true, false]);
    for (const server of [servers[0], servers[2]]) await server.run('systemctl start nomad');

    const dropIn = `/etc/systemd/system/${agent}.service.d`;
    await servers[2].write(
      '/opt/crash.cjs',
      `if (require('fs').readFileSync(process.argv[1].replace(/bin.quorumshift.mjs/, 'package.json')).includes('99.0.0')) throw 'a fault of the new release';`,
    );
    await servers[2].write(
      `${dropIn}/crash.conf`,
      '[Service]\nEnvironment=NODE_OPTIONS=--require=/opt/crash.cjs\n',
    );
    expect(await shell.refusal(again)).toMatch(
      /admin@consul-3: its agent .* as before.*a fault of the new release/,
    );
    expect(await versions()).toEqual([true, true, false]);
    await expect
      .poll(async () => (await shell.attempt('quorumshift doctor --stored')).text)
      .toContain('agent of consul-3: answers');
    await servers[2].run(`rm -r ${dropIn}`);
    await shell.enroll(again);
    expect(await versions()).toEqual([true, true, true]);
    expect(await servers[0].run('ls /opt/quorumshift-agent | wc -l')).toBe('2');
  });

  test('enroll neither restarts nor removes a storage host that has replicas [ENROLL-1] [ENROLL-6]', async () => {
    const pid = await shown([spare], 'quorumshift-host', 'MainPID');
    const words = '--inventory kv/inventory.yaml --ssh m1=admin@consul-4';
    expect((await shell.enroll(words)).machines[0]?.actions.join()).toContain('to 99.0.0');
    expect(await inventory()).toContain('sqlite:///opt/kv/b');
    await shell.enroll(`${words} --remove`);
    expect(await shown([spare], agent, 'LoadState')).toEqual(['not-found']);
    expect(await shown([spare], 'quorumshift-host', 'MainPID')).toEqual(pid);
    await spare.run(
      `test -e "$(readlink /proc/${pid.join()}/exe)"; systemctl restart quorumshift-host`,
    );
    await spare.until(`curl -sf -X PUT -d again ${spare.address}:8102/kv/second`);
  });

  test('enroll adds a cluster to an agent that setup has installed, and --remove leaves that agent running [ENROLL-6]', async () => {
    await spare.attempt(
      '/srv/node /srv/quorumshift/bin/quorumshift.mjs setup agent --user kv --host m1 --storage /opt/kv',
    );
    await shell.run('echo TEMPORAL_TLS_SERVER_CA_CERT_PATH=ca.pem >>agents.env');
    const words = '--inventory kv/inventory.yaml --ssh m1=admin@consul-4 --temporal-env agents.env';
    const { out } = await shell.start(
      `quorumshift enroll ${words} --agent-address control:7443 --yes`,
    ).ended;
    expect(out).toMatch(/installed by hand.*problem release of m1.*kv is enrolled, but/s);
    await shell.enroll(`${words} --remove`);
    expect(await shown([spare], agent, 'ActiveState')).toEqual(['active']);
  });

  test('enroll --remove uninstalls the agents with their last cluster, after which migrate works again [ENROLL-6]', async () => {
    const removal = '--remove --cluster catalog --ssh admin@consul-2';
    await servers[2].run('systemctl stop ssh');
    expect(await shell.refusal(removal)).toContain('add --without consul-3');
    expect((await shell.enroll(`${removal} --without consul-3`)).notes.join()).toContain(
      'no agent of consul-3',
    );
    await servers[2].run('systemctl start ssh');
    for (const name of ['catalog', 'nomad'])
      await shell.enroll(`--remove --cluster ${name} --ssh admin@consul-3`);
    await shell.run('sed -i "s/m1/consul-1/; s,/opt/kv,/opt/consul/kv," kv/*; rm kv/host.json');
    await servers[0].run('install -d -o consul /opt/consul/kv');
    await shell.enroll(
      '--inventory kv/inventory.yaml --ssh admin@consul-1 --live --temporal-env agents.env',
    );
    await servers[0].run('quorumshift replica list');
    await shell.enroll('--remove --cluster kv --ssh admin@consul-1');
    for (const server of servers) expect(await installedOn(server)).toBe('');
    expect((await shell.enroll('nomad --remove --ssh admin@consul-2')).outcome).toBe('unchanged');
    await startMigrate(
      consul,
      'consul --compact --cluster catalog --ssh admin@consul-1 --dry-run',
    ).result();
  });
});
