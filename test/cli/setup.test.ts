import { execSync } from 'node:child_process';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';

import { openControlStore } from '../../control/store/control-store.ts';
import { installedChecks } from '../../install/installed-checks.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { hostConfigSchema } from '../../schemas/host-config.ts';
import { freePort } from '../setup/free-ports.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { runCli } from './run-cli.ts';

async function machine() {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-setup-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const setup = async (...args: string[]) => {
    const env = { TEMPORAL_CODEC_AUTH: 'a "quoted" $word', TEMPORAL_CONFIG_FILE: undefined };
    const user = args.includes('--user') ? [] : ['--user', userInfo().username];
    const { code, stdout, stderr } = await runCli(['setup', '--root', root, ...user, ...args], {
      env,
    });
    return { code, said: stdout.toString() + stderr };
  };
  return { root, setup, read: (path: string) => readFile(join(root, 'etc', path), 'utf8') };
}

describe.skipIf(missing('temporal'))('setup', () => {
  test('writes and checks the files of each role, and keeps those that exist', async () => {
    const { root, setup, read } = await machine();
    const { address, namespace } = await sharedTemporal();
    const agent = await setup(
      'agent',
      '--host',
      'm1',
      '--storage',
      root,
      '--address',
      address,
      '--namespace',
      namespace,
      '--listen',
      '0.0.0.0:9465',
      '--no-signing',
    );
    expect(agent, agent.said).toMatchObject({
      code: 0,
      said: expect.stringContaining('enable --now quorumshift-agent'),
    });
    expect(JSON.parse(await read('quorumshift/agent.json'))).toEqual({
      host: 'm1',
      roots: [root],
      signing: { enforce: false },
    });
    expect(await read('systemd/system/quorumshift-agent.service')).toMatch(
      /^ExecStart=\/.* agent .* --listen 0.0.0.0:9465$/m,
    );
    expect(await read('quorumshift/temporal.env')).toContain(
      'TEMPORAL_CODEC_AUTH="a \\"quoted\\" \\$word"',
    );
    expect((await stat(join(root, 'etc/quorumshift/temporal.env'))).mode & 0o777).toBe(0o600);
    for (const role of ['host', 'control', 'api'])
      expect((await setup(role, '--storage', root)).said).not.toContain('problem');
    expect(await read('systemd/system/quorumshift-host.service')).toContain(
      'RuntimeDirectoryPreserve=yes',
    );

    await writeFile(join(root, 'etc/quorumshift/agent.json'), '{ "host": "m1" }');
    const again = await setup('agent', '--host', 'm1', '--listen', '127.0.0.1:9000');
    expect(again).toMatchObject({
      code: 8,
      said: expect.stringContaining('problem configuration'),
    });
    expect(again.said.match(/warning --\w+/g)).toEqual(['warning --listen']);
    expect(await read('quorumshift/agent.json')).toBe('{ "host": "m1" }');
  });

  test.runIf(process.geteuid?.() === 0)(
    'as root, prepares the store for its user, and names a key that only root can read',
    async () => {
      const { root, setup } = await machine();
      await chmod(root, 0o755);
      await runCli(['key', 'create', 'api', '--key-dir', join(root, 'etc/quorumshift/keys')]);
      const { address } = await sharedTemporal();
      const postgres = ['--postgres', `postgres://q@127.0.0.1:${await freePort()}/q`];
      const { said } = await setup('api', '--user', 'nobody', '--address', address, ...postgres);
      expect.soft(said).toMatch(/problem keys: nobody cannot read .*signing.key/);
      expect.soft(said).toMatch(/ok +store/);
      const controlDir = join(root, 'var/lib/quorumshift/control');
      expect((await stat(controlDir)).mode & 0o777).toBe(0o700);
      await expect(openControlStore({ controlDir })).rejects.toMatchObject({ code: 'store.moved' });
    },
  );

  test.runIf(process.geteuid?.() === 0)(
    'prints the command that lets its user read root’s password file',
    async () => {
      const { root, setup } = await machine();
      await chmod(root, 0o755);
      const file = join(root, 'a password');
      await writeFile(file, 'secret', { mode: 0o600 });
      const access = async () =>
        (await installedChecks('control', { root, program: [] })).checks.find(
          ({ check }) => check === 'access',
        );
      await setup('control', '--user', 'nobody', '--address', (await sharedTemporal()).address);
      const postgres = { url: 'postgres://q@127.0.0.1/q', passwordFile: file };
      await writeFile(join(root, 'etc/quorumshift/control.yaml'), JSON.stringify({ postgres }));
      const remedy = (await access())?.remedy ?? '';
      expect(remedy).toBe(`Run: chown nobody '${file}'`);
      execSync(remedy.replace('Run: ', ''));
      expect(await access()).toMatchObject({ ok: true });
    },
  );

  test.runIf(process.geteuid?.() === 0)(
    'lets only the service’s group read a configuration, also one that exists',
    async () => {
      const { root, setup } = await machine();
      await chmod(root, 0o755);
      const file = join(root, 'etc/quorumshift/control.yaml');
      const { address } = await sharedTemporal();
      const restricted = { mode: 0o100_640, uid: 0, gid: Number(execSync('id -g nobody')) };
      await setup('control', '--user', 'nobody', '--address', address);
      expect(await stat(file)).toMatchObject(restricted);
      execSync(`chown 0:0 ${file} && chmod 644 ${file}`);
      await setup('api', '--user', 'nobody');
      expect(await stat(file)).toMatchObject(restricted);
      execSync(`chown nobody:0 ${file} && chmod 600 ${file}`);
      await setup('api');
      expect(await stat(file)).toMatchObject({ mode: 0o100_600, gid: 0 });
    },
  );

  test('warns about paths that the unit hides or makes read-only', async () => {
    const { root, setup } = await machine();
    await mkdir(join(root, 'etc/quorumshift'), { recursive: true });
    const notify = { webhook: 'http://127.0.0.1/', secretFile: '/home/ann/secret' };
    const config = JSON.stringify({ controlDir: '/srv/control', notify });
    await writeFile(join(root, 'etc/quorumshift/control.yaml'), config);
    const { said } = await setup('control', '--address', (await sharedTemporal()).address);
    expect(said).toMatch(/warning ProtectHome: .*\/home\/ann\/secret/);
    expect(said).toContain('ReadWritePaths=/srv/control');
  });
});

test('setup names a missing user and an unreachable server, and a wrong option writes nothing', async () => {
  const { root, setup } = await machine();
  expect(await setup('agent')).toMatchObject({
    code: 2,
    said: expect.stringContaining('--storage'),
  });
  expect(await readdir(root)).toEqual([]);
  const { code, said } = await setup(
    'control',
    '--user',
    'no-such-user',
    '--address',
    `127.0.0.1:${await freePort()}`,
  );
  expect(code).toBe(8);
  expect(said).toContain('useradd --system no-such-user');
  expect(said).toContain('problem Temporal');
});

test('setup switches signing on where the keys are in place', async () => {
  const { root, setup, read } = await machine();
  const env = { QUORUMSHIFT_KEY_DIR: join(root, 'etc/quorumshift/keys') };
  expect((await runCli(['key', 'create', 'api'], { env })).code).toBe(0);
  const address = ['--address', `127.0.0.1:${await freePort()}`];
  const agent = await setup('agent', '--host', 'm1', '--storage', root, ...address);
  expect(agent.said).toMatch(/problem keys: .* signs orders/);
  expect((await setup('control')).said).toMatch(/ok +keys/);
  expect(JSON.parse(await read('quorumshift/agent.json'))).toMatchObject({
    signing: { enforce: true },
  });
  expect(await read('quorumshift/control.yaml')).toContain('keyDir: /etc/quorumshift/keys');
});

test('setup has an agent without keys choose, and changes a choice only on request [OPS-8]', async () => {
  const { root, setup, read } = await machine();
  const address = ['--address', `127.0.0.1:${await freePort()}`];
  const agent = async (...more: string[]) => {
    const { said } = await setup('agent', '--host', 'm1', '--storage', root, ...address, ...more);
    const { signing }: { signing?: object } = JSON.parse(await read('quorumshift/agent.json'));
    return { said, signing };
  };
  const undecided = /problem signed orders.*key\s+enroll\s+m1.*--no-signing/s;
  expect(await agent()).toEqual({ said: expect.stringMatching(undecided), signing: undefined });
  expect((await agent('--no-signing')).signing).toEqual({ enforce: false });
  expect((await agent()).said).not.toContain('signed orders');

  const keyDir = '/etc/quorumshift/keys';
  const env = { QUORUMSHIFT_KEY_DIR: join(root, 'control') };
  await runCli(['key', 'create', 'api'], { env });
  await runCli(['key', 'enroll', 'm1', '--out', join(root, keyDir)], { env });
  expect((await agent()).said).toMatch(/warning signed orders.*--signing/s);
  expect((await agent('--signing')).signing).toEqual({ keyDir, enforce: true });
});

test("the StatefulSet's configuration is valid", async () => {
  const [map] = parseAllDocuments(
    (await readFile('deploy/statefulset.yaml', 'utf8')).replaceAll('POD', 'kv-0'),
  );
  const { data }: { data: Record<string, string> } = map?.toJS() ?? {};
  expect(agentConfigSchema.parse(JSON.parse(data['agent.json'] ?? '')).host).toBe('kv-0');
  expect(hostConfigSchema.parse(JSON.parse(data['host.json'] ?? '')).replicas).toHaveLength(1);
});

test("the StatefulSet's containers meet Pod Security's `restricted`, and name their images' tags", async () => {
  const [, set] = parseAllDocuments(await readFile('deploy/statefulset.yaml', 'utf8'));
  type Pod = Record<'initContainers' | 'containers', object[]>;
  const { spec }: { spec: { template: { spec: Pod } } } = set?.toJS() ?? {};
  const pod = spec.template.spec;
  for (const container of [...pod.initContainers, ...pod.containers]) {
    expect(container).toMatchObject({
      image: expect.stringMatching(/:\d/),
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    });
  }
});
