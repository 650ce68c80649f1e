/** What a server's next start would use, compared with what it runs with. */
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { gatherFindings } from '../../../activities/preflight/findings.ts';
import {
  configuredId,
  differencesOfStart,
  requireInUse,
  requireSameMember,
  type RunningServer,
} from '../../../activities/server/same-member.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import type { ProgramName } from '../../../core/raft/programs.ts';
import { standIn, vault, type Answers } from '../members/stand-in-server.ts';

/** In every text, `@` is the test's directory. */
interface Site {
  /** Files in addition to the usual ones. Null removes a file. */
  readonly files?: Readonly<Record<string, string | null>>;
  /** The flags of the running process. */
  readonly flags?: readonly string[];
  /** Appended to the usual `ExecStart`. Without it, the server has no unit. */
  readonly unit?: string;
  readonly answers?: Answers;
  /** The server has started after the files were written. */
  readonly isFresh?: boolean;
}

const member = {
  Name: `${hostname()}.global`,
  Addr: '10.0.0.2',
  Tags: { id: 'id-2', region: 'global', port: '8300' },
};

const vaultSite = {
  raftDir: 'data/raft',
  files: {
    'etc/a.hcl':
      'cluster_addr = "https://127.0.1.2:8201"\nstorage "raft" { path = "@/data"\nnode_id = "s2" }',
  },
  answers: vault(),
};

const usual = {
  consul: {
    command: 'consul agent -config-dir=@/etc',
    raftDir: 'data/raft',
    files: { 'etc/a.hcl': 'data_dir = "@/data"\nserver = true', 'data/node-id': 'ID-2\n' },
    answers: {
      'agent/self': {
        Config: { NodeID: 'id-2', NodeName: hostname(), Datacenter: 'dc1', Server: true },
        Member: member,
      },
    },
  },
  nomad: {
    command: 'nomad agent -config @/etc',
    raftDir: 'data/server/raft',
    files: {
      'etc/a.hcl': 'data_dir = "@/data"\nserver { enabled = true }',
      'data/server/node-id': 'id-2',
    },
    answers: { 'agent/self': { config: { NodeName: '', Ports: { RPC: 4647 } }, member } },
  },
  vault: { command: 'vault server -config=@/etc', ...vaultSite },
  openbao: { command: 'bao server -config=@/etc', ...vaultSite },
} as const;

async function serverAt(
  kind: ProgramName,
  site: Site,
): Promise<{ server: RunningServer; root: string }> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-member-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const fill = (text: string): string => text.replaceAll('@', root);
  const { command, raftDir, files, answers } = usual[kind];
  await mkdir(join(root, raftDir), { recursive: true });
  await symlink('data', join(root, 'link'));
  for (const [path, text] of Object.entries({ ...files, env: '', ...site.files })) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    if (text !== null) await writeFile(join(root, path), fill(text));
  }
  const argv = [...`/opt/${command}`.split(' '), ...(site.flags ?? [])].map(fill);
  const start = `ExecStart={ path=${argv[0]} ; argv[]=/opt/${command}${site.unit} ; ignore_errors=no }`;
  const shown = `${start}\nEnvironmentFiles=@/env (ignore_errors=no)`;
  const { url } = await standIn({ ...answers, ...site.answers });
  const startedMs = site.isFresh === true ? Infinity : 0;
  const server = {
    access: { kind, url, timeoutSeconds: 4 },
    running: { pid: process.pid, argv, cwd: root, startedMs },
    unit: site.unit === undefined ? null : new Unit(fill(shown)),
  };
  return { server, root };
}

const later = (text: string, name = 'b.hcl'): Site => ({ files: { [`etc/${name}`]: text } });
const inUnit = (env: string, unit = ''): Site => ({ unit, files: { env } });
const raft = (settings: string): Site => later(`storage "raft" { path = "@/data"\n${settings} }`);
const sealed = { 'sys/health': { initialized: true, sealed: true } };
const passes = /^passed/;

test.for<[ProgramName, Site, RegExp]>([
  ['consul', {}, passes],
  [
    'consul',
    later('data_dir = "@/new"'),
    /^failed: .*data_dir is "@\/new" in @\/etc\/b.hcl, but was "@\/data" at/,
  ],
  ['consul', later('{"data_dir": "@/new"}', 'b.json'), /^failed: .*in @\/etc\/b.json/],
  ['consul', later('data_dir = "@/new"', '0.hcl'), passes],
  ['consul', later('data_dir = "@/link/"'), passes],
  ['consul', later('data_dir = "data"'), passes],
  ['consul', later('data_dir = "@/target"'), passes],
  ['consul', { ...later('data_dir = "@/new"'), flags: ['-data-dir', '@/data'] }, passes],
  [
    'consul',
    { ...later('data_dir = "@/new"'), isFresh: true },
    /^unchecked: .*nothing has changed/,
  ],
  [
    'consul',
    { unit: ' -data-dir @/new', isFresh: true },
    /^failed: .*-data-dir is "@\/new" in its command line/,
  ],
  ['consul', inUnit('FLAGS="-ui -node=x"', ' $FLAGS'), /^failed: .*-node is "x"/],
  ['consul', inUnit('', ' -hcl datacenter = "b" -datacenter dc1'), /^failed: .*datacenter is "b"/],
  ['consul', { ...later('server = false'), unit: ' -server -ui' }, passes],
  ['consul', later('server = false'), /^failed: .*server is "false"/],
  ['consul', later('datacenter = "DC1"\nnode_id = "ID-2"\nservice { name = "x" }'), passes],
  ['consul', later('node_id = "id-9"'), /^failed: .*node_id is "id-9" .* was "id-2"/],
  [
    'consul',
    { files: { 'data/node-id': 'id-9' }, isFresh: true },
    /^failed: .*id is "id-9" in @\/data\/node-id/,
  ],
  [
    'consul',
    { files: { 'data/node-id': null }, isFresh: true },
    /^failed: .*a new one instead of "id-2"/,
  ],
  ['consul', later('bind_addr = "10.0.0.3"'), /^failed: .*bind_addr is "10.0.0.3"/],
  ['consul', later('bind_addr = "10.0.0.3"\nadvertise_addr = "10.0.0.2"'), passes],
  ['consul', later('bind_addr = "0.0.0.0"'), passes],
  ['consul', later('bind_addr = "{{ GetPrivateIP }}"'), passes],
  ['consul', later('ports { server = 9300 }'), /^failed: .*ports.server is "9300"/],
  ['consul', { answers: { 'agent/self': [500, ''] } }, /^unchecked: .*status 500/],
  ['consul', { flags: ['-config-file=@/gone.hcl'] }, /^unchecked: .*cannot read/],
  ['nomad', {}, passes],
  [
    'nomad',
    later('server { data_dir = "@/new" }'),
    /^failed: .*server.data_dir is "@\/new" .* was "@\/data\/server"/,
  ],
  ['nomad', later('data_dir = "@/new"\nserver { data_dir = "@/data/server" }'), passes],
  ['nomad', later('server { enabled = false }\ndatacenter = "b"'), passes],
  ['nomad', later('region = "eu"\nname = "x"'), /^failed: .*name is "x".*; region is "eu"/],
  [
    'nomad',
    later('advertise { serf = "10.0.0.3:4648" }'),
    /^failed: .*advertise.serf is "10.0.0.3"/,
  ],
  ['vault', {}, passes],
  ['vault', later('storage "file" { path = "@/data" }'), /^failed: .*selects no Raft directory/],
  [
    'vault',
    later('storage "file" {}\nha_storage "raft" { path = "@/data"\nnode_id = "s2" }'),
    passes,
  ],
  [
    'vault',
    inUnit('VAULT_RAFT_PATH=@/new'),
    /^failed: .*VAULT_RAFT_PATH is "@\/new" in its environment/,
  ],
  ['vault', inUnit('BAO_RAFT_PATH=@/new'), passes],
  ['vault', raft('node_id = "s3"'), /^failed: .*node_id is "s3" .* was "s2" at/],
  ['vault', raft(''), /^failed: .*node-id is missing/],
  ['vault', { answers: vault(true) }, /^failed: .*node_id is "s2" .* was "s1"/],
  ['vault', later('cluster_addr = "https://127.0.1.9:8201"'), /^failed: .*cluster_addr is/],
  ['vault', { answers: sealed }, /^unchecked: .*it is sealed/],
  ['vault', { ...inUnit('VAULT_RAFT_PATH=@/new'), answers: sealed }, /^failed/],
  ['openbao', inUnit('BAO_RAFT_NODE_ID=s2\nVAULT_RAFT_NODE_ID=s9'), passes],
  ['openbao', inUnit('VAULT_RAFT_NODE_ID=s9'), /^failed: .*VAULT_RAFT_NODE_ID is "s9"/],
])('the restart check of %s with %j reports %s [SITE-17]', async ([kind, site, expected]) => {
  const { server, root } = await serverAt(kind, site);
  const directories = { present: join(root, usual[kind].raftDir), other: `${root}/target/raft` };
  const { findings, check } = gatherFindings();
  await check('', '', () => requireSameMember(server, directories));
  const [verdict] = findings.map(({ status, measured }) => `${status}: ${measured}`);
  expect(verdict?.replaceAll(root, '@')).toMatch(expected);
});

test.for<[Site, string | undefined]>([
  [{ answers: sealed, isFresh: true }, 's2'],
  [{}, 's2'],
  [{ answers: sealed }, undefined],
  [raft('node_id = "s9"'), undefined],
])('the configured node id of a Vault server with %j is %s [SITE-18]', async ([site, id]) => {
  expect(await configuredId((await serverAt('vault', site)).server)).toBe(id);
});

test.for<[Site, RegExp | null]>([
  [inUnit(''), /^$/],
  [inUnit('', ' -data-dir=@/link'), /^$/],
  [inUnit('DATA=@/new', ' -data-dir=${DATA}'), /^-data-dir is ".*new"/],
  [{ unit: '', files: { 'data/node-id': null } }, /a new one instead of "id-2"/],
  [inUnit('', ' -config-file=@/gone.hcl'), null],
])('a stopped Consul with %j reports the changes %s [SITE-18]', async ([site, expected]) => {
  const { server, root } = await serverAt('consul', site);
  const unit = server.unit ?? new Unit('');
  const former = { raftDir: `${root}/data/raft`, raftId: 'id-2' };
  const found = await differencesOfStart({ program: 'consul', unit }, former);
  expect(found?.join() ?? null).toEqual(expected && expect.stringMatching(expected));
});

test('a server that answers but holds no lock on the source log is refused [SITE-17]', async () => {
  const verdictOf = async (answers: Answers, isLocked: boolean): Promise<void> => {
    const { access } = (await serverAt('vault', { answers })).server;
    return requireInUse(access, { raftDir: '/stale', isLocked: async () => isLocked });
  };
  await expect(verdictOf({}, false)).rejects.toThrow('not on the log in /stale');
  await expect(verdictOf(sealed, false)).rejects.toThrow('not on the log in /stale');
  await verdictOf({}, true);
  await verdictOf({ 'sys/health': [502, ''] }, false);
});
