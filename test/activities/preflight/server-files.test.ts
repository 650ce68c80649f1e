/** What the agent concludes from a unit and from a server's files. e2e/machines has real units. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { configOf } from '../../../activities/server/server-config.ts';
import { faultyLine } from '../../../activities/server/server-settings.ts';
import {
  pathToEdit,
  examineSetting,
  requireAccepted,
  requireLasting,
  settingProblem,
  writesTo,
} from '../../../activities/server/setting-checks.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import { stopManner, unmetRequirements } from '../../../activities/server/unit-checks.ts';
import { requireValid } from '../../../activities/server/validator.ts';
import type { ProgramName } from '../../../core/raft/programs.ts';
import { idleProcess } from '../../setup/idle-process.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';

function directoryWith(files: Record<string, string>): string {
  const root = mkdtempSync(join(tmpdir(), 'quorumshift-site-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'd'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text);
  return root;
}

/** A server with these flags, which started before its files were written. */
async function serverWith(program: ProgramName, flags: string, files: Record<string, string>) {
  const cwd = directoryWith(files);
  const argv = [program, 'agent', ...flags.replace('@', cwd).split(' ')];
  const running = { pid: process.pid, argv, cwd, startedMs: 0 };
  const edited = { path: join(cwd, 'd'), writesJson: false };
  return { program, running, unit: null, edited, config: await configOf(program, running) };
}

const command = (name: string, line: string) =>
  `${name}={ path=${line.split(' ')[0]} ; argv[]=${line} ; ignore_errors=no ; pid=0 }`;

test.for([
  ['ConditionFileNotEmpty=/no/such', '', 1],
  ['AssertPathExists=!/', '', 1],
  ['ConditionPathExists=/no/such\nConditionPathExists=', '', 0],
  ['ConditionPathExists=|/no/such\nConditionPathExists=|/', '', 0],
  ['ConditionPathExists=/no/%i\n# AssertPathExists=/no/such', '', 0],
  ['ConditionNeedsUpdate=/no/such', '', 0],
  ['LoadCredential=key:/no/such', '', 1],
  ['', 'EnvironmentFiles=/no/a (ignore_errors=no)\nEnvironmentFiles=/no/b (ignore_errors=yes)', 1],
  ['', 'ReadWritePaths=-/no/a /no/b\nWorkingDirectory=!/no/c', 1],
  ['', command('ExecStartPre', '/etc/passwd'), 1],
] as const)('a unit with %j %j lacks %i files [SITE-3]', async ([text, shown, count]) => {
  const unit = new Unit(`FragmentPath=${directoryWith({ unit: text })}/unit\n${shown}`);
  expect(await unmetRequirements(unit)).toHaveLength(count);
});

test.for([
  ['/bin/echo leave it', { command: null, interrupts: false, terminates: true }],
  ['/bin/kill -s SIGINT $MAINPID', { interrupts: true }],
  ['/bin/kill -2 $MAINPID', { interrupts: true }],
  ['/usr/bin/consul leave -token=secret', { command: 'the ExecStop of u runs "leave"' }],
  ['@/stop', { command: 'the ExecStop of u runs "leave"' }],
] as const)('a stop by %s is understood [SITE-5]', async ([line, manner]) => {
  const root = directoryWith({ stop: '#!/bin/sh\ncurl -X PUT "$api/v1/agent/leave"' });
  const unit = new Unit(`Id=u\nKillSignal=15\n${command('ExecStop', line.replace('@', root))}`);
  expect(await stopManner({ unit, stopHook: '' })).toMatchObject(manner);
});

test.for([
  ['envsubst </t >"/c.hcl"', true],
  ['consul-template -once -template "/t:/c.hcl"', true],
  ['install -m 600 /t /c.hcl && true', true],
  ['cp /c.hcl /c.hcl.bak\nvault server -config /c.hcl >/log', false],
] as const)('%j renders the file: %s [SITE-4]', ([line, isRendered]) => {
  expect(writesTo(line, '/c.hcl')).toBe(isRendered);
});

test.for([
  ['a "b" { c = [1, "}", { d = true },], e = <<-X\n{\n X\n} # {', null],
  ['{"a": [{"b": null}], "c": "\\""}', null],
  ['a {\nb = 1\n', 2],
  ['a = 1\nb = info', 2],
  ['a = "x\nb = "y"', 1],
  ['a = 1\nb\nc = 2', 3],
  ['<<<<<<< HEAD\na = 1', 1],
] as const)('the first mistake of %j is at line %s', ([text, line]) => {
  expect(faultyLine(text)).toBe(line);
});

const wal = 'raft_logstore { backend = "wal" }';

test.for([
  ['vault', 'backend "raft" { raft_wal = true }', 'ui = true', null],
  [
    'vault',
    'storage "raft" {\n# raft_wal = "true"\n}',
    '',
    'raft_wal = "true" in the block storage "raft"',
  ],
  ['consul', wal, 'raft_logstore { wal {} }', null],
  ['consul', wal, '{"raft_logstore": {"backend": "boltdb"}}', wal],
  ['nomad', `server { ${wal} }`, 'server { raft_logstore {} }', `server { ${wal} }`],
] as const)('%s on WAL with %j and %j needs %j [SITE-7]', async ([program, a, b, line]) => {
  const server = await serverWith(program, '-config=d -config-dir=d', {
    'd/a.hcl': a,
    'd/b.hcl': b,
  });
  expect((await settingProblem(server, 'wal'))?.split('it needs ')[1] ?? null).toBe(line);
});

test.for([
  [[1, 21], 'server = true', true],
  [[1, 19], 'server = true', false],
  [[1, 21], 'raft_logstore { backend = "boltdb" }', false],
] as const)('Consul %j with %j stays on WAL: %s [SITE-7]', async ([version, text, stays]) => {
  const server = await serverWith('consul', '-config-dir=d', { 'd/a.hcl': text });
  expect((await settingProblem(server, 'wal', async () => version)) === null).toBe(stays);
});

test.for([
  ['vault', 'backend "raft" {}', '-config=a -config=d', 'a'],
  ['nomad', 'server {}', '-config=d -config=a', 'd'],
  ['nomad', 'server {}', '-config=a -config=b', 'a'],
] as const)('%s with %j and %s gets its setting in %s', async ([program, a, flags, path]) => {
  const { config, running } = await serverWith(program, flags, { a, b: '' });
  expect(await pathToEdit(program, config)).toBe(join(running.cwd, path));
});

test.for([
  ['nomad', '-config=a -config=d', requireAccepted, /a has raft_boltdb/],
  ['consul', '-config-format=json -config-dir=d', requireAccepted, /writes HCL/],
  ['nomad', '-config=d/only.hcl', requireLasting, /but the server reads .*only.hcl/],
] as const)(
  'a hook that does not know of %s %s is refused [SITE-4]',
  async ([program, flags, require, reason]) => {
    const server = await serverWith(program, flags, {
      a: 'server { raft_boltdb {} }',
      'd/only.hcl': '',
    });
    await expect(require(server, server.config)).rejects.toThrow(reason);
  },
);

test('a check does not pass what it cannot see [ROLL-2]', async () => {
  const unseen = { status: 'unchecked', remedy: '' };
  const server = await serverWith('vault', '-config=d', { 'd/a.hcl': 'storage "raft" {}' });
  const given = { ...server, executable: null, outputFile: join(server.running.cwd, 'output') };
  const unchanged = { ...given, running: { ...server.running, startedMs: Infinity } };
  const unread = { paths: ['d'], files: [{ path: 'd/a.hcl', text: null }] };
  expect(await requireValid(unchanged)).toContain('has started with it');
  expect(await requireValid(given)).toMatchObject(unseen);
  expect(await requireValid({ ...unchanged, config: unread })).toMatchObject(unseen);
  expect(await requireAccepted(server, unread)).toMatchObject(unseen);
  expect(await requireAccepted({ ...server, edited: null }, server.config)).toMatchObject(unseen);
  expect(await requireLasting(server, server.config)).toMatchObject(unseen);
  expect(await examineSetting({ ...server, running: null, edited: null }, 'wal')).toBeUndefined();
});

test.skipIf(missing('consul') || missing('nomad')).for([
  ['consul', '-config-dir=d', 'bootstrap_expect = 3'],
  ['nomad', '-config d', 'server { bootstrap_expect = 3 }'],
] as const)(
  'the validator of %s gets the flags, and its output stays private [SITE-3] [SITE-8]',
  async ([program, flag, text]) => {
    const pid = await idleProcess({ env: { PATH: '/usr/sbin:/usr/bin:/bin' } });
    const outputFile = join(directoryWith({}), 'output');
    const validate = async (more: string, startedMs = 0) => {
      const flags = `-server -data-dir=@/data -bind 127.0.0.1 ${flag}`;
      const server = await serverWith(program, flags, { 'd/a.hcl': text, 'd/b.hcl': more });
      const running = { ...server.running, pid, startedMs };
      return requireValid({
        ...server,
        running,
        outputFile,
        executable: process.env[toolchains[program]] ?? '',
      });
    };
    expect(await validate('log_level = "INFO"')).toContain('accepts it');
    await expect(validate('log_levl = "INFO"')).rejects.toThrow(
      /" rejects \S+b.hcl; its output is in \S+$/,
    );
    expect(readFileSync(outputFile, 'utf8')).toContain('log_levl');
    expect(statSync(outputFile).mode & 0o777).toBe(0o600);
    expect(await validate('log_levl = "INFO"', Infinity)).toHaveProperty('warning');
  },
);

test('a hook’s setting in a runtime directory is a warning', async () => {
  const server = await serverWith('consul', '-config-dir=/run/no-such-consul', {});
  const found = await requireLasting(
    { ...server, edited: null, unit: new Unit('Id=u') },
    server.config,
  );
  expect(JSON.stringify(found)).toContain('is in a runtime directory');
});
