/** Commands that the README, the pages and the examples show can be run as they stand there. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { messageOf } from '../../core/errors.ts';
import { root, sourceFiles } from '../tidy/source-files.ts';
import { parseCommand, program } from './command-parser.ts';

const block = /^```[^]*?^```/gm;
const line = /^(?:\$ |ExecStart=\/usr\/local\/bin\/)?quorumshift +([a-z].*?)(?: (?:[#>|&]|2>).*)?$/;

/** Substitutes the variables that a line sets to a plain word, such as `program=consul`. */
function withVariables(text: string): string {
  return text.replaceAll(
    /\$(\w+)/g,
    (variable, name: string) => new RegExp(`^${name}=(\\w+)\\s`, 'm').exec(text)?.[1] ?? variable,
  );
}

/** Returns the commands in a page's code blocks or in a unit, with continued lines joined. */
function commandLines(text: string): string[] {
  const lines = withVariables(text).replaceAll('\\\n', ' ').split('\n');
  return lines.flatMap((one) => line.exec(one.trim())?.[1] ?? []);
}

/** What is wrong with a whole command; null when nothing is. */
function fault(shown: string): string | null {
  try {
    parseCommand(shown);
    return null;
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Returns what is wrong with a command that a sentence names, or null if nothing is. The sentence
 * may omit the command's arguments.
 */
function nameFault(named: string): string | null {
  const words = named.split(/[\s=]+/);
  let command = program;
  while (command.commands.length > 0 && words.length > 0) {
    const word = words.shift();
    const next = command.commands.find((one) => one.name() === word);
    if (next === undefined) return `no command "${word}"`;
    command = next;
  }
  const { options } = command;
  const flags = words
    .map((word) => word.replaceAll(/[[\],]/g, ''))
    .filter((word) => word.startsWith('-'));
  const unknown = flags.filter(
    (flag) => flag !== '--help' && !options.some(({ long, short }) => [long, short].includes(flag)),
  );
  return unknown.length === 0 ? null : `no option ${unknown.join(', ')}`;
}

/** What was; and a format whose labels begin with the product's name. */
const pages = sourceFiles(['.md']).filter(
  ({ path }) => !['CHANGELOG.md', 'docs/internals/image-format.md'].includes(path),
);

function faults(
  shown: readonly { readonly path: string; readonly commands: readonly string[] }[],
  faultOf: (command: string) => string | null,
): string[] {
  return shown.flatMap(({ path, commands }) =>
    commands.flatMap((command) => {
      const found = faultOf(command);
      return found === null ? [] : [`${path}: ${command}: ${found}`];
    }),
  );
}

test('every command that a page or a unit shows has its arguments and options', () => {
  const shown = [
    ...pages.map(({ path, text }) => ({
      path,
      commands: commandLines((text.match(block) ?? []).join('\n')),
    })),
    ...sourceFiles(['.service']).map(({ path, text }) => ({ path, commands: commandLines(text) })),
  ];
  expect(shown.flatMap(({ commands }) => commands).length).toBeGreaterThan(60);
  expect(faults(shown, fault)).toEqual([]);
});

test('every command that a sentence names exists, and so do its options', () => {
  const named = pages.map(({ path, text }) => ({
    path,
    commands: [...text.replaceAll(block, '').matchAll(/[`"]quorumshift ([a-z][^`"]*)[`"]/g)].map(
      ([, command = '']) => command,
    ),
  }));
  expect(named.flatMap(({ commands }) => commands).length).toBeGreaterThan(40);
  expect(faults(named, nameFault)).toEqual([]);
});

test('every script that a page runs by npm is there', () => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly scripts: Readonly<Record<string, string>>;
  };
  const named = pages.map(({ path, text }) => ({
    path,
    commands: [...text.matchAll(/npm run ([\w:-]+)/g)].map(([, script = '']) => script),
  }));
  expect(named.flatMap(({ commands }) => commands).length).toBeGreaterThan(10);
  expect(faults(named, (script) => (script in scripts ? null : 'no such script'))).toEqual([]);
});
