import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';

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
    const env = { TEMPORAL_CODEC_AUTH: 'a "quoted" $word' };
    const { code, stdout, stderr } = await runCli(
      ['setup', '--root', root, '--user', userInfo().username, ...args],
      { env },
    );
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
    );
    expect(agent, agent.said).toMatchObject({
      code: 0,
      said: expect.stringContaining('enable --now quorumshift-agent'),
    });
    expect(JSON.parse(await read('quorumshift/agent.json'))).toEqual({ host: 'm1', roots: [root] });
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
    expect(await setup('agent')).toMatchObject({
      code: 8,
      said: expect.stringContaining('problem configuration'),
    });
    expect(await read('quorumshift/agent.json')).toBe('{ "host": "m1" }');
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
  await setup('agent', '--host', 'm1', '--storage', root, ...address);
  await setup('control');
  expect(JSON.parse(await read('quorumshift/agent.json'))).toMatchObject({
    signing: { enforce: true },
  });
  expect(await read('quorumshift/control.yaml')).toContain('keyDir: /etc/quorumshift/keys');
});

test("the StatefulSet's configuration is valid", async () => {
  const [map] = parseAllDocuments(
    (await readFile('deploy/statefulset.yaml', 'utf8')).replaceAll('POD', 'kv-0'),
  );
  const { data }: { data: Record<string, string> } = map?.toJS() ?? {};
  expect(agentConfigSchema.parse(JSON.parse(data['agent.json'] ?? '')).host).toBe('kv-0');
  expect(hostConfigSchema.parse(JSON.parse(data['host.json'] ?? '')).replicas).toHaveLength(1);
});
