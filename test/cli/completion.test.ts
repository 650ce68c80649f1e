import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { commandSections } from '../../cli/program/command-list.ts';
import { runCli } from './run-cli.ts';

/** Returns the completions that bash offers for the last, incomplete word of the line. */
async function offered(script: string, line: string): Promise<string[]> {
  const words = line.split(' ');
  const typed = [
    `source ${script}`,
    `COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')})`,
    `COMP_CWORD=${words.length - 1}`,
    '_quorumshift; printf "%s\\n" "${COMPREPLY[@]}"',
  ];
  const { stdout } = await promisify(execFile)('bash', ['-c', typed.join('\n')]);
  return stdout.trim().split('\n');
}

test('bash completes commands, subcommands and options', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-completion-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const script = join(directory, 'quorumshift');
  await writeFile(script, (await runCli(['completion', 'bash'])).stdout);
  expect(await offered(script, 'quorumshift fi')).toEqual(['finalize']);
  expect(await offered(script, 'quorumshift cluster --api x pau')).toEqual(['pause']);
  expect(await offered(script, 'quorumshift rollback kv/n1 --rea')).toEqual(['--reason']);
});

test.each(['bash', 'zsh', 'fish'])('the %s completion lists every command', async (shell) => {
  const script = (await runCli(['completion', shell])).stdout.toString('utf8');
  const names = commandSections.flatMap(([, commands]) => commands.map(([name]) => name));
  expect(names.filter((name) => !script.includes(name))).toEqual([]);
  expect(script).toContain('throttle');
});
