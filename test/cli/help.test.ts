import { readFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { buildProgram } from '../../cli/program/build-program.ts';
import { commandSections } from '../../cli/program/command-list.ts';
import { parseCommand } from './command-parser.ts';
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

const listed = commandSections.flatMap(([, section]) => section.map(([name]) => name));

test('the first page fits a screen, and its commands and examples exist', async () => {
  const page = (await runCli(['--help'])).stdout.toString();
  const lines = page.trimEnd().split('\n');
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(listed).toEqual(expect.arrayContaining(page.match(/(?<=^ {2})[a-z]+/gm) ?? ['']));
  const examples = page.replaceAll('\\\n', '').match(/(?<=\$ quorumshift ).*/g) ?? [];
  expect(examples).toHaveLength(3);
  for (const example of examples) parseCommand(example);
});

test('no heading has more than twelve options, and the usual ones come first', async () => {
  const { commands: top } = await buildProgram(['completion']);
  for (const command of top.flatMap((one) => [one, ...one.commands])) {
    const groups = command
      .helpInformation()
      .split('\n\n')
      .filter((text) => /^ {2}-/m.test(text));
    expect(groups[0]).toMatch(/^Options:/);
    for (const group of groups)
      expect(group.match(/^ {2}-(?!h)/gm)?.length ?? 0, group).toBeLessThanOrEqual(12);
  }
});

test.each(['start', 'plan', 'recover', 'schedule pause', 'schedule resume'])(
  '%s takes --reason for --note',
  async (name) => {
    const words = name.split(' ');
    let command = await buildProgram(words);
    for (const word of words)
      command = command.commands.find((one) => one.name() === word) ?? command;
    command.parseOptions(['--reason', 'a drill']);
    expect(command.opts()).toHaveProperty('note', 'a drill');
  },
);

test('help --all names every command', async () => {
  const { code, stdout } = await runCli(['help', '--all']);
  expect(code).toBe(0);
  for (const command of listed)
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

test('an unknown option is a usage error: exit code 2', async () => {
  const { code, stderr } = await runCli(['inspect', '--no-such-option']);
  expect(code).toBe(2);
  expect(stderr).toContain('--no-such-option');
});
