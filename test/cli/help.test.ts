import { readFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { runCli } from './run-cli.ts';

const commands = [
  ...['inspect', 'export', 'import', 'verify', 'plan', 'start', 'status', 'list', 'pause'],
  ...[
    'resume',
    'approve',
    'throttle',
    'rollback',
    'finalize',
    'abandon',
    'demo',
    'dev',
    'discard',
    'journal',
    'repair-record',
    'inventory',
    'token',
    'key',
    'backup',
    'restore',
    'move-store',
    'orphans',
    'audit',
    'doctor',
  ],
];

test('the program names every command', async () => {
  const { code, stdout } = await runCli(['--help']);
  expect(code).toBe(0);
  for (const command of commands)
    expect(stdout.toString()).toMatch(new RegExp(`^  ${command}\\b`, 'm'));
});

test.each(['--version', '-V'])('%s prints the version of the package', async (option) => {
  const { code, stdout } = await runCli([option]);
  expect(code).toBe(0);
  const file = await readFile(new URL('../../../package.json', import.meta.url), 'utf8');
  expect(JSON.parse(file)).toHaveProperty('version', stdout.toString().trim());
});

test.each(commands)('%s --help shows an example', async (command) => {
  const { code, stdout } = await runCli([command, '--help']);
  expect(code).toBe(0);
  expect(stdout.toString()).toMatch(new RegExp(`Examples?:\\n  quorumshift ${command} `));
});

test.each([[], ['cluster'], ['fleet']])('%s complete is an alias of finalize', async (...above) => {
  const [one, other] = await Promise.all(
    ['finalize', 'complete'].map((name) => runCli([...above, name, '--help'])),
  );
  expect(one).toMatchObject({ code: 0 });
  expect(one?.stdout.toString()).toBe(other?.stdout.toString());
});

test('an unknown option is a usage error: exit code 2', async () => {
  const { code, stderr } = await runCli(['inspect', '--no-such-option']);
  expect(code).toBe(2);
  expect(stderr).toContain('--no-such-option');
});
