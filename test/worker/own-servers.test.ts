import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { loadClientConfigProfile } from '@temporalio/envconfig';
import { expect, onTestFinished, test } from 'vitest';

import { useOnlyOwnServers } from '../../worker/dev/own-servers.ts';

test('the servers of a shell are forgotten, and what downloads need stays', () => {
  const kept = { GOPROXY: 'a', QUORUMSHIFT_TEMPORAL_BIN: 'b', HTTPS_PROXY: 'c' };
  const names = 'TEMPORAL_ADDRESS VAULT_ADDR CONSUL_HTTP_ADDR NOMAD_TOKEN PGHOST QUORUMSHIFT_API';
  const site = Object.fromEntries(names.split(' ').map((name) => [name, 'production']));
  const env = { ...kept, ...site, NO_PROXY: '.internal' };
  useOnlyOwnServers(env);
  const direct = '.internal,localhost,127.0.0.1,::1';
  expect(env).toEqual({ ...kept, NO_PROXY: direct, no_proxy: direct });
});

test.each([
  ['HOME', '.config/temporalio'],
  ['XDG_CONFIG_HOME', 'temporalio'],
])('a Temporal profile below %s is not read', async (variable, below) => {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-profile-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await mkdir(join(root, below), { recursive: true });
  await writeFile(join(root, below, 'temporal.toml'), '[profile.default]\naddress = "prod:7233"\n');
  const overrideEnvVars = { [variable]: root };
  expect(loadClientConfigProfile({ overrideEnvVars }).address).toBe('prod:7233');
  useOnlyOwnServers(overrideEnvVars);
  expect(loadClientConfigProfile({ overrideEnvVars }).address).toBeUndefined();
});
