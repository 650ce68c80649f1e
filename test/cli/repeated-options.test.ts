/** No value on a command line is dropped in favor of a later one. */
import type { Command } from 'commander';
import { expect, test } from 'vitest';

import { buildProgram } from '../../cli/program/build-program.ts';

/** Parses the options of a command without running it. */
async function optionsOf(line: string): Promise<unknown> {
  const words = line.split(' ');
  const at = words.findIndex((word) => word.startsWith('-'));
  let command: Command = await buildProgram(words);
  for (const name of words.slice(0, at))
    command = command.commands.find((one) => one.name() === name) ?? command;
  command.parseOptions(words.slice(at));
  return command.opts();
}

test.for([
  ['freeze create --until 2027-01-01 --until 2027-01-02', '--until'],
  ['start --soak 1h --soak=2h', '--soak'],
  ['fleet start --policy a --policy b', '--policy'],
  ['status -o json --output text', '--output'],
  ['inventory update -o a.yaml -o b.yaml', 'one file'],
] as const)('%s is refused', async ([line, option]) => {
  await expect(optionsOf(line)).rejects.toThrow(
    new RegExp(`${option} takes one value|takes ${option}`),
  );
});

test.for([
  ['freeze create --cluster a --cluster b --cluster c', { cluster: ['a', 'b', 'c'] }],
  ['fleet start --label a=1 b=2 --label c=3', { label: ['a=1', 'b=2', 'c=3'] }],
  ['start --allow low-space --allow missing-unit', { allow: ['low-space', 'missing-unit'] }],
  ['inventory update -o json --output a.yaml', { output: { format: 'json', file: 'a.yaml' } }],
  ['start --soak 1h --soak 60m', { soak: 3600 }],
] as const)('%s keeps every value', async ([line, options]) => {
  expect(await optionsOf(line)).toMatchObject(options);
});
