/** `init` for versions and mistakes that the real programs of test/e2e/hashicorp cannot show. */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { afterEach, beforeEach, expect, test } from 'vitest';

import { readInventory, readPolicy } from '../../control/inventory/inventory-file.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import {
  consul,
  nomad,
  standIn,
  vault,
  type Answers,
} from '../activities/members/stand-in-server.ts';
import { runCli } from './run-cli.ts';

let root: string;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-init-'));
});

afterEach(() => rm(root, { recursive: true }));

async function init(program: string, answers: Answers, ...options: string[]) {
  const { url } = await standIn(answers);
  const args = ['init', program, '--url', url, '--dir', 'out', ...options];
  return { ...(await runCli(args, { cwd: root })), url };
}

/** With a `systemctl` that only prints its arguments. */
async function hook(program: string, name: string, variables: Record<string, string>) {
  await writeFile(join(root, 'systemctl'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const agent = {
    QUORUMSHIFT_NODE: process.execPath,
    QUORUMSHIFT_PROGRAM: resolve('bin/quorumshift.mjs'),
  };
  const env = { ...agent, PATH: `${root}:${process.env['PATH']}`, ...variables };
  return promisify(execFile)(join(root, `out/machines/s2/${program}-hooks`), [name], { env });
}

const stop = (program: string) => hook(program, 'stop', { QUORUMSHIFT_PHASE: 'stop' });
const repoint = (program: string, family: string) =>
  hook(program, 'repoint', { QUORUMSHIFT_FAMILY: family });

test.for([
  ['consul', consul('1.20.1+ent'), '/srv/consul/raft', 'raft_logstore { backend = "wal" }\n'],
  [
    'nomad',
    nomad('2.0.5'),
    '/srv/nomad/server/raft',
    'server { raft_logstore { backend = "wal" } }\n',
  ],
] as const)('a %s that has WAL is migrated to it', async ([program, answers, raftDir, setting]) => {
  const config = join(root, "it's config");
  const { code, stderr, url } = await init(program, answers, '--server-config', config);
  expect(code, stderr).toBe(0);
  const { clusters } = await readInventory(families, join(root, 'out/inventory.yaml'));
  expect(clusters[0]?.members).toMatchObject(
    [1, 2, 3].map((n) => ({ member: `s${n}`, host: `s${n}`, raftId: `id-${n}` })),
  );
  const policy = await readPolicy(families, join(root, 'out/policy.yaml'));
  expect([policy.target, policy.stopLeader]).toEqual(['wal://{path}', undefined]);
  expect(clusters[0]?.members[0]?.source.log).toContain(`boltdb://${raftDir}`);
  expect(await readAgentConfig(join(root, 'out/machines/s3/agent.json'))).toMatchObject({
    host: 's3',
    replicas: { [`${program}/s3`]: { adapter: { kind: program, url } } },
  });

  await expect(stop(program)).rejects.toMatchObject({ stdout: '', code: 1 });
  await mkdir(config);
  expect((await stop(program)).stdout).toBe(`stop ${program}\n`);
  await repoint(program, 'wal');
  expect(await readFile(join(config, 'zz-quorumshift.hcl'), 'utf8')).toBe(setting);
});

test('the agents work unsigned only by choice [OPS-8]', async () => {
  const file = join(root, 'out/machines/s2/agent.json');
  expect((await init('vault', vault())).stdout.toString()).toContain('key enroll');
  expect((await readAgentConfig(file)).signing).toBeUndefined();
  await rm(join(root, 'out'), { recursive: true });
  await init('vault', vault(), '--no-signing');
  expect((await readAgentConfig(file)).signing).toMatchObject({ enforce: false });
});

test('Vault’s hook changes one line, and stops no server whose file it cannot change', async () => {
  const file = join(root, 'vault.hcl');
  const { url } = await init('vault', vault(), '--server-config', file);
  // All servers advertise one address, which is therefore not used.
  expect(await readFile(join(root, 'out/machines/s2/agent.json'), 'utf8')).toContain(url);
  const [head, tail] = ['# raft_wal = "true"\nstorage "raft" { # local\n', '  path = "/v"\n}\n'];
  await writeFile(file, head + tail, { mode: 0o640 });
  await repoint('vault', 'wal');
  await repoint('vault', 'wal');
  expect(await readFile(file, 'utf8')).toBe(`${head}  raft_wal = "true"\n${tail}`);
  expect((await stat(file)).mode & 0o777).toBe(0o640);
  await repoint('vault', 'boltdb');
  expect(await readFile(file, 'utf8')).toBe(head + tail);

  for (const odd of ['storage "file" {}\n', head]) {
    await writeFile(file, odd);
    await expect(stop('vault')).rejects.toMatchObject({ stdout: '', code: 1 });
    await expect(repoint('vault', 'wal')).rejects.toThrow(/no block|not valid/);
    expect(await readFile(file, 'utf8')).toBe(odd);
  }
});

test('a rollback can start a server that has used up systemd’s limit of starts', async () => {
  await init('vault', vault());
  expect((await hook('vault', 'start', {})).stdout).toBe('reset-failed vault\nstart vault\n');
});

const old = consul('1.7.3');
const onOneMachine = {
  Servers: [1, 2].map((n) => {
    return {
      ID: `id-${n}`,
      Node: `s${n}`,
      Address: `127.0.0.1:830${n}`,
      Leader: false,
      Voter: true,
    };
  }),
};

test.for([
  ['a denial', { 'agent/self': [403, ''] }, [], /init.no-answer.*without a token/],
  ['another program', nomad('2.0.5'), [], /not a Raft server of consul/],
  ['a version without WAL', old, ['--to', 'wal'], /Consul 1.7 has only boltdb/],
  ['a relative path', old, ['--raft-dir', 'raft'], /--raft-dir must be an absolute path/],
  ['an unknown member', old, ['--member-url', 'x=y'], /members are s1, s2, s3/],
  ['a bad URL of a member', old, ['--member-url', 's3=y'], /s3\/agent.json.*url/],
  ['a CA without TLS', old, ['--ca-file', 'ca.pem'], /--url must begin with https/],
  [
    'servers that share a machine',
    { ...old, 'operator/raft/configuration': onOneMachine },
    ['--unit', '{member}'],
    /differ for each: --member-url, --raft-dir, --server-config, --agent-dir/,
  ],
] as const)('%s is reported, and nothing is written', async ([, answers, options, message]) => {
  const { code, stderr } = await init('consul', answers, ...options);
  expect(stderr).toMatch(message);
  expect(code).not.toBe(0);
  expect(await readdir(root)).toEqual([]);
});

test('each server’s log store is detected, by its files rather than its setting', async () => {
  await mkdir(join(root, 's1'));
  await writeFile(join(root, 's1/raft.db'), 'x');
  const onWal = consul('1.21.0', { RaftLogStoreConfig: { Backend: 'wal' } });
  const { stdout } = await init('consul', onWal, '--raft-dir', join(root, '{member}'));
  expect(stdout.toString()).toContain('migrates from boltdb to wal.\n\n');
  const inventory = await readFile(join(root, 'out/inventory.yaml'), 'utf8');
  expect(inventory.match(/\w+(?=:\/\/)/g)).toEqual(['boltdb', 'wal', 'wal']);
});

test('a single server gets the command of a single migration', async () => {
  const alone = { 'operator/raft/configuration': { Servers: onOneMachine.Servers.slice(1) } };
  const { stdout } = await init('consul', { ...old, ...alone });
  expect(stdout.toString()).toMatch(/quorumshift plan consul\/s2 --host s2 --source \S+ --compact/);
});

test('an existing directory is left alone', async () => {
  await mkdir(join(root, 'out'));
  await writeFile(join(root, 'out/policy.yaml'), 'mine');
  expect((await init('consul', old)).stderr).toContain('init.exists');
  expect(await readdir(root, { recursive: true })).toEqual(['out', 'out/policy.yaml']);
  expect(await readFile(join(root, 'out/policy.yaml'), 'utf8')).toBe('mine');
});
