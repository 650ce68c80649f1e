/** The script that `init` writes, run by a user who is not root. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { clusterSetup } from '../../cli/init/cluster-setup.ts';
import { hookScript } from '../../cli/init/hook-script.ts';
import type { ProgramName } from '../../core/raft/programs.ts';

const isRoot = process.getuid?.() === 0;
const ours = 'zz-quorumshift.hcl';

/** A server whose configuration has these read-only files. @param commands scripts on its PATH */
function machine(
  kind: ProgramName,
  files: Record<string, string>,
  commands: Record<string, string> = {},
  { paths = ['.'], format }: { paths?: string[]; format?: string } = {},
) {
  const root = mkdtempSync(join(tmpdir(), 'quorumshift-hooks-'));
  const config = join(root, 'config');
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(config);
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(config, name), text, { mode: 0o440 });
  for (const [name, text] of Object.entries({
    systemctl: '',
    curl: 'echo :',
    sleep: '',
    ...commands,
  })) {
    writeFileSync(join(root, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  const setup = clusterSetup(
    { kind, url: 'http://server.invalid', timeoutSeconds: 1 },
    {
      version: [2, 0],
      raftDir: root,
      servers: [{ name: 's', raftId: 's', host: 'server.invalid', url: null }],
    },
    {
      serverConfig: join(config, paths.at(-1) ?? ''),
      configFlags: { paths: paths.map((path) => join(config, path)), format },
      agentDir: root,
    },
  );
  for (const one of setup.machines) writeFileSync(join(root, 'hooks'), hookScript(setup, one));
  if (isRoot) execFileSync('chown', ['-R', '65534:65534', root]);
  /** Empty for success, else the exit code and the message. */
  const run = (
    hook: string,
    { from = 'boltdb', to = 'wal', direction = 'forward', path = '/r/' } = {},
  ) => {
    const env = {
      PATH: `${root}:/usr/bin:/bin`,
      QUORUMSHIFT_DIRECTION: direction,
      QUORUMSHIFT_FAMILY: direction === 'back' ? from : to,
      QUORUMSHIFT_SOURCE_URI: `${from}:///r`,
      QUORUMSHIFT_TARGET_URI: `${to}://${path}?bytes=a`,
    };
    const user = isRoot && { uid: 65534, gid: 65534 };
    const { status, stderr } = spawnSync('/bin/sh', ['hooks', hook], { cwd: root, env, ...user });
    return status === 0 ? '' : `${status} ${stderr.toString()}`;
  };
  const read = () =>
    Object.fromEntries(
      readdirSync(config).map((name) => [name, readFileSync(join(config, name), 'utf8')]),
    );
  return { config, run, read };
}

/** `«before|after»` marks the change. */
test.for([
  ['vault', 'v.hcl', 'storage "raft" {\n«|  raft_wal = "true"\n»  path = "/v#}"\n}'],
  ['vault', 'v.hcl', '/* storage "raft" {\n*/ storage raft {«|raft_wal = "true", » path = "é" }'],
  [
    'vault',
    'v.hcl',
    'storage "raft" {\r\n  a = <<-X\n}"\n X\n  raft_wal = «false|true» // no\r\n}',
  ],
  [
    'vault',
    'v.json',
    '{"a": ["\\"", 1], "storage": {"raft": {«|"raft_wal": "true", »\n"path": "/v"}}}',
  ],
  ['vault', 'v.json', '{"storage": [{"raft": [{"path": "/v", "raft_wal": "«false|true»"}]}]}'],
  [
    'nomad',
    'n.hcl',
    'server {\n raft_logstore {\n«|  backend = "wal"\n»  wal { segment_size_mb = 8 }\n }\n}',
  ],
  ['nomad', 'n.json', '{"server": {"raft_logstore": {«|"backend": "wal"»}}}'],
  ['consul', 'zzz.hcl', 'raft_logstore = { backend = "«boltdb|wal»" }'],
  ['vault', 'v.hcl', 'backend "raft" {\n«|  raft_wal = "true"\n»  path = "data"\n}'],
  ['vault', 'v.hcl', 'storage "raft" {\n  raft_wal = "«0|true»"\n}\n\n'],
  ['nomad', 'n.hcl', 'server {\nraft_logstore {\n  backend = "«boltdb|wal»"\n}\n}'],
  ['nomad', 'n.json', '{"server": {"raft_logstore": {"backend": "«boltdb|wal»"}}}'],
] as const)(
  '%s: one setting of %s changes, and a rollback restores it (%#)',
  ([kind, name, text]) => {
    const filesOf = (side: string) => ({ [name]: `${text.replace(/«(.*)\|(.*)»/s, side)}\n` });
    const { config, run, read } = machine(kind, filesOf('$1'));
    expect([run('check-repoint'), read()]).toEqual(['', filesOf('$1')]);
    for (const [direction, side] of [
      ['forward', '$2'],
      ['back', '$1'],
    ] as const) {
      expect(run('repoint', { direction }) + run('repoint', { direction })).toBe('');
      expect(read()).toEqual(filesOf(side));
    }
    expect(statSync(join(config, name)).mode & 0o777).toBe(0o440);
  },
);

test.for([
  ['consul', 'raft_logstore { backend = "boltdb" }\n'],
  ['nomad', 'server {\n# raft_boltdb {}\n}\n'],
] as const)(
  '%s: a rollback removes our file, unless an earlier migration needs it',
  ([kind, text]) => {
    const { run, read } = machine(kind, { 'a.hcl': text });
    expect(run('repoint') + run('repoint') + run('repoint', { direction: 'back' })).toBe('');
    expect(read()).toEqual({ 'a.hcl': text });
    run('repoint');
    const onWal = read();
    expect(onWal[ours]).toContain('"wal"');
    run('repoint', { from: 'wal', to: 'boltdb' });
    expect(read()[ours]).toContain('"boltdb"');
    for (const _ of [1, 2]) run('repoint', { from: 'wal', to: 'boltdb', direction: 'back' });
    expect(read()).toEqual(onWal);
  },
);

test.for([
  ['nomad', 'server { raft_boltdb { no_freelist_sync = true } }', /has raft_boltdb.*move its/],
  ['vault', 'ha_storage "raft" {}', /has no block 'storage raft'.*ha_storage/],
  ['vault', 'storage "raft" {', /not valid HCL or JSON/],
] as const)('%s with "%s" is refused, but can be compacted [ROLL-2]', ([kind, text, message]) => {
  const { run, read } = machine(kind, { 'a.hcl': text });
  expect(run('check-repoint')).toMatch(message);
  expect(run('check-repoint', { to: 'boltdb' }) + run('repoint', { to: 'boltdb' })).toBe('');
  expect(read()).toEqual({ 'a.hcl': text });
});

test.for([
  [
    'nomad',
    'server {\n«|  raft_logstore { backend = "wal" }\n»  enabled = true\n}\nports { http = 1 }',
  ],
  ['nomad', '{"server": {«|"raft_logstore": { "backend": "wal" }, »"enabled": true}}'],
  ['consul', '«|raft_logstore { backend = "wal" }\n»# a server\nserver = true\n'],
  ['consul', '{«|"raft_logstore": { "backend": "wal" }, »\n"server": true}\n'],
  ['consul', 'raft_logstore { backend = "«boltdb|wal»" }\n'],
] as const)(
  '%s reads a single file, which gets the block until a rollback (%#)',
  ([kind, text]) => {
    const filesOf = (side: string) => ({ only: text.replace(/«(.*)\|(.*)»/s, side) });
    const { run, read } = machine(kind, filesOf('$1'), {}, { paths: ['only'] });
    const back = () => run('repoint', { direction: 'back' });
    expect([run('check-repoint') + back(), read()]).toEqual(['', filesOf('$1')]);
    expect([run('repoint') + run('repoint'), read()]).toEqual(['', filesOf('$2')]);
    expect([back() + back(), read()]).toEqual(['', filesOf('$1')]);
  },
);

test.for([
  [{}, { format: 'json' }],
  [{ 'server.conf': '\n{"server": true}' }, {}],
] as const)('a Consul that may read only JSON gets JSON (%#)', ([files, flags]) => {
  const { run, read } = machine('consul', files, {}, flags);
  const onWal = { ...files, 'zz-quorumshift.json': '{"raft_logstore": {"backend": "wal"}}\n' };
  expect([run('repoint'), read()]).toEqual(['', onWal]);
  run('repoint', { from: 'wal', to: 'boltdb' });
  expect(JSON.parse(read()['zz-quorumshift.json'] ?? '')).toEqual({
    raft_logstore: { backend: 'boltdb' },
  });
  expect([run('repoint', { from: 'wal', to: 'boltdb', direction: 'back' }), read()]).toEqual([
    '',
    onWal,
  ]);
  expect([run('repoint', { direction: 'back' }), read()]).toEqual(['', files]);
});

test('raft_boltdb in another of the server’s paths is refused', () => {
  const files = { a: 'server {\n raft_boltdb { no_freelist_sync = true }\n}', b: 'server {}' };
  const { run } = machine('nomad', files, {}, { paths: ['a', 'b'] });
  expect(run('check-repoint')).toContain('config/a has raft_boltdb');
});

test('a rollback does not restore a line that selects the target', () => {
  const { run, read } = machine('vault', { 'v.hcl': 'storage "raft" { raft_wal = "1" }' });
  expect(run('repoint') + run('repoint', { direction: 'back' })).toBe('');
  expect(read()['v.hcl']).toContain('"false"');
});

test('a setting whose file is gone is undone, unless the source needs one [SITE-6]', () => {
  const { config, run } = machine('vault', {});
  rmSync(config, { recursive: true });
  const back = { direction: 'back' };
  expect(run('check-repoint', back) + run('repoint', back)).toBe('');
  expect(run('repoint', { ...back, from: 'wal', to: 'boltdb' })).toContain('does not exist');
});

test('another data directory, and a read-only or missing configuration, are refused', () => {
  const { config, run } = machine('consul', {});
  expect(run('check-repoint', { path: '/other' })).toContain('migrate in place');
  chmodSync(config, 0o555);
  expect(run('check-repoint')).toContain('is not writable');
  rmSync(config, { recursive: true });
  expect(run('check-repoint')).toContain('does not exist');
});

test.for([
  [{}, /^$/],
  [{ systemctl: '[ $1 != reset-failed ]' }, /^$/],
  [{ systemctl: '[ $1 = is-active ]' }, /^1 .* may not stop and start consul/],
  [{ systemctl: 'echo LoadState=not-found' }, /^1 .*not-found/],
  [{ systemctl: 'exit 3' }, /^1 the server runs, but not as the unit/],
  [{ systemctl: 'exit 3', curl: 'exit 7' }, /^77 /],
] as const)('the unit is checked with %j', ([commands, result]) => {
  expect(machine('consul', {}, commands).run('check-stop')).toMatch(result);
});

test('a probe that fails already refuses a migration, but no rollback', () => {
  const { run } = machine('consul', {}, { curl: 'echo bad certificate >&2; exit 60' });
  expect(run('check-probe')).toContain('bad certificate');
  expect(run('check-probe', { direction: 'back' })).toBe('');
});
