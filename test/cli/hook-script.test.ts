/** The script that `init` writes, run by a user who is not root, and the edits that it asks for. */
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
  chownSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { editedBy, unitNamedIn } from '../../activities/server/find-server.ts';
import { clusterSetup } from '../../install/cluster-setup.ts';
import { hookScript } from '../../install/hook-script.ts';
import type { LogStore, ProgramName } from '../../core/raft/programs.ts';
import { checkSetting, writeSetting } from '../../install/setting-files.ts';

const isRoot = process.getuid?.() === 0;
const program = resolve('bin/quorumshift.mjs');
const nobody = { uid: 65534, gid: 65534 };
/** The checkout may be in root's home. */
const isShared = isRoot && spawnSync(process.execPath, [program, '-V'], nobody).status === 0;
const ours = 'zz-quorumshift.hcl';

/**
 * Sets up a server whose configuration has these read-only files.
 * @param commands scripts on its PATH
 */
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
  /** Runs a hook. Returns an empty string on success, or else the exit code and the message. */
  const run = (
    hook: string,
    { from = 'boltdb', to = 'wal', direction = 'forward', path = '/r/' } = {},
  ) => {
    const env = {
      PATH: `${root}:/usr/bin:/bin`,
      QUORUMSHIFT_NODE: process.execPath,
      QUORUMSHIFT_PROGRAM: program,
      QUORUMSHIFT_DIRECTION: direction,
      QUORUMSHIFT_FAMILY: direction === 'back' ? from : to,
      QUORUMSHIFT_SOURCE_URI: `${from}:///r`,
      QUORUMSHIFT_TARGET_URI: `${to}://${path}?bytes=a`,
    };
    const user = isRoot && (isShared || !hook.endsWith('repoint')) && nobody;
    const { status, stderr } = spawnSync('/bin/sh', ['hooks', hook], { cwd: root, env, ...user });
    return status === 0 ? '' : `${status} ${stderr.toString()}`;
  };
  /** Writes or checks the setting as the script does for this hook, without its two processes. */
  const edit = (hook: string, { from = 'boltdb', to = 'wal', direction = 'forward' } = {}) => {
    const isRollback = direction === 'back';
    const memory = { path: join(root, 'hooks.setting'), migration: 'none' };
    const request = {
      program: kind,
      config: join(config, paths.at(-1) ?? ''),
      others: [],
      format,
      isRollback,
      memory,
    };
    const store = (isRollback ? from : to) as LogStore;
    return (hook === 'repoint' ? writeSetting(request, store) : checkSetting(request)).then(
      () => '',
      String,
    );
  };
  const read = () =>
    Object.fromEntries(
      readdirSync(config).map((name) => [name, readFileSync(join(config, name), 'utf8')]),
    );
  return { root, config, run, edit, read };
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
  async ([kind, name, text]) => {
    const filesOf = (side: string) => ({ [name]: `${text.replace(/«(.*)\|(.*)»/s, side)}\n` });
    const { config, edit, read } = machine(kind, filesOf('$1'));
    expect([await edit('check-repoint'), read()]).toEqual(['', filesOf('$1')]);
    for (const [direction, side] of [
      ['forward', '$2'],
      ['back', '$1'],
    ] as const) {
      expect((await edit('repoint', { direction })) + (await edit('repoint', { direction }))).toBe(
        '',
      );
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
  async ([kind, text]) => {
    const { edit, read } = machine(kind, { 'a.hcl': text });
    expect(
      (await edit('repoint')) +
        (await edit('repoint')) +
        (await edit('repoint', { direction: 'back' })),
    ).toBe('');
    expect(read()).toEqual({ 'a.hcl': text });
    await edit('repoint');
    const onWal = read();
    expect(onWal[ours]).toContain('"wal"');
    await edit('repoint', { from: 'wal', to: 'boltdb' });
    expect(read()[ours]).toContain('"boltdb"');
    for (const _ of [1, 2]) await edit('repoint', { from: 'wal', to: 'boltdb', direction: 'back' });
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
  async ([kind, text]) => {
    const filesOf = (side: string) => ({ only: text.replace(/«(.*)\|(.*)»/s, side) });
    const { edit, read } = machine(kind, filesOf('$1'), {}, { paths: ['only'] });
    const back = () => edit('repoint', { direction: 'back' });
    expect([(await edit('check-repoint')) + (await back()), read()]).toEqual(['', filesOf('$1')]);
    expect([(await edit('repoint')) + (await edit('repoint')), read()]).toEqual([
      '',
      filesOf('$2'),
    ]);
    expect([(await back()) + (await back()), read()]).toEqual(['', filesOf('$1')]);
  },
);

test.for([
  [{}, { format: 'json' }],
  [{ 'server.conf': '\n{"server": true}' }, {}],
] as const)('a Consul that may read only JSON gets JSON (%#)', async ([files, flags]) => {
  const { edit, read } = machine('consul', files, {}, flags);
  const onWal = { ...files, 'zz-quorumshift.json': '{"raft_logstore": {"backend": "wal"}}\n' };
  expect([await edit('repoint'), read()]).toEqual(['', onWal]);
  await edit('repoint', { from: 'wal', to: 'boltdb' });
  expect(JSON.parse(read()['zz-quorumshift.json'] ?? '')).toEqual({
    raft_logstore: { backend: 'boltdb' },
  });
  expect([await edit('repoint', { from: 'wal', to: 'boltdb', direction: 'back' }), read()]).toEqual(
    ['', onWal],
  );
  expect([await edit('repoint', { direction: 'back' }), read()]).toEqual(['', files]);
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
  if (isShared || !isRoot) expect(run('check-repoint')).toContain('is not writable');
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

test.each([1, 2])(
  'the released hook %i is understood, and today’s undoes its change [SITE-7]',
  (version) => {
    const files = { 'v.hcl': 'storage "raft" { raft_wal = "0" }' };
    const { root, config, run, read } = machine('vault', files);
    const earlier = readFileSync(`test/golden/vault-hooks-${version}.sh`, 'utf8').replace(
      /^config=.*/m,
      `config=${config}`,
    );
    for (const [script, direction, value] of [
      [earlier, 'forward', '"true"'],
      [readFileSync(join(root, 'hooks'), 'utf8'), 'back', '"0"'],
    ] as const) {
      expect([unitNamedIn(script), editedBy(script)?.path]).toEqual(['vault', config]);
      writeFileSync(join(root, 'hooks'), script);
      expect(run('repoint', { direction })).toBe('');
      expect(read()['v.hcl']).toContain(value);
    }
  },
);

test('a template’s words, and bytes that are not UTF-8, stay', async () => {
  const { config, edit } = machine('vault', {});
  const bytes = (value: string) =>
    Buffer.from(`# caf\xe9\nstorage "raft" { raft_wal = ${value}, node_id = NAME }`, 'latin1');
  writeFileSync(join(config, 'v.hcl'), bytes('false'));
  expect(await edit('repoint')).toBe('');
  expect(readFileSync(join(config, 'v.hcl'))).toEqual(bytes('true'));
});

test.runIf(isRoot).for([
  ['consul', ours],
  ['vault', 'v.hcl'],
] as const)(
  'root follows the link of %s’s user only to that user’s directory [SITE-9]',
  async ([kind, name]) => {
    const { root, config, edit } = machine(kind, {});
    const [target, text] = [join(root, 'other/file'), 'storage "raft" {}'];
    mkdirSync(join(root, 'other'));
    writeFileSync(target, text);
    symlinkSync(target, join(config, name));
    for (const hook of ['check-repoint', 'repoint'])
      expect(await edit(hook)).toContain(`the link ${config}/${name}`);
    expect(readFileSync(target, 'utf8')).toBe(text);
    chownSync(join(root, 'other'), nobody.uid, nobody.gid);
    expect(await edit('repoint')).toBe('');
    expect(readFileSync(target, 'utf8')).toContain('wal');
  },
);

test('a rollback removes a link in the place of our file, and not its target [SITE-9]', async () => {
  const { root, config, edit, read } = machine('consul', {});
  symlinkSync(join(root, 'curl'), join(config, ours));
  expect([await edit('repoint', { direction: 'back' }), read()]).toEqual(['', {}]);
  expect(readFileSync(join(root, 'curl'), 'utf8')).toContain('echo :');
});
