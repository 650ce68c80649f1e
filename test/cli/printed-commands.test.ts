/**
 * Every command that the product prints can be typed as it stands, once its placeholders are filled
 * in. The simulator checks that the state which printed it accepts it (simulation/next-steps.ts).
 */
import { expect, test } from 'vitest';

import { errorRegistry, remedyFor } from '../../core/error-registry.ts';
import { messageOf } from '../../core/errors.ts';
import { sourceFiles } from '../tidy/source-files.ts';
import { commands, parseCommand, program } from './command-parser.ts';

const firstWords = program.commands.map((command) => command.name()).join('|');

/** The help, schemas and generated files only describe commands. Frozen texts never change. */
const printsNoAdvice =
  /^(test|bench|schemas|cli\/program|api\/routes)\/|\/gen\/|openapi|frozen|cluster-files/;

/** Without comments, and with a placeholder for each interpolation. */
const sources = sourceFiles(['.ts', '.tsx'])
  .filter(({ path }) => !printsNoAdvice.test(path))
  .map(({ path, text }) => ({
    path,
    text: text.replaceAll(/^\s*(\/\*|\*|\/\/).*$/gm, '').replaceAll(/\$\{[^{}]*\}/g, '<x>'),
  }));

/**
 * Returns the parser's complaints about the commands that the pattern finds in the sources.
 * @param excused the parser's complaints that do not count
 */
function faultsOf(pattern: RegExp, excused: RegExp): string[] {
  const found = sources.flatMap(({ path, text }) =>
    [...text.matchAll(pattern)].map(([, line = '']) => ({ path, line })),
  );
  expect(found.length).toBeGreaterThan(10);
  return found.flatMap(({ path, line }) => {
    try {
      parseCommand(line.replaceAll(/<[^>]*>/g, '<x>'));
      return [];
    } catch (error) {
      return excused.test(messageOf(error)) ? [] : `${path}: ${line}: ${messageOf(error)}`;
    }
  });
}

const placeholder = /'<x>+' is invalid|unknown command '<x>'|outputHelp/;

test('a command that is given whole, or that the reader is told to run, parses', () => {
  // A plan's `start` is followed by "with the same options".
  const opening = '(?:(?<!start: )(?:["`]| {2}|: |run )quorumshift |onMachine\\([\'`]|\\b[Rr]un ")';
  const whole = new RegExp(
    `${opening}((?:${firstWords})\\b[^$\\n]*?)(?: <x> --finalize| {2}|["'\`\\\\\\n])`,
    'g',
  );
  expect(faultsOf(whole, placeholder)).toEqual([]);
});

test('a command that is only named exists, and so do its options', () => {
  const named = new RegExp(`(?<!=)"((?:${firstWords}) [^"'\`\\n]*)"`, 'g');
  expect(faultsOf(named, new RegExp(`${placeholder.source}|required|argument missing`))).toEqual(
    [],
  );
});

test('an override that a remedy advises without a command is accepted at every level', () => {
  const remedies = Object.values(errorRegistry).flatMap((error) => [
    error.remedy,
    remedyFor(error, 'installed', 'beforeFinalize'),
  ]);
  const advised = [...remedies.join('\n').matchAll(/(resume|finalize)[\w ]* "--allow ?([\w-]*)"/g)];
  expect(advised.length).toBeGreaterThan(2);
  for (const [, request, override] of advised) {
    for (const name of ['', 'cluster ', 'fleet '].map((kind) => `${kind}${request}`)) {
      const option = commands.get(name)?.options.find(({ long }) => long === '--allow');
      expect(option?.description, name).toEqual(expect.stringContaining(override ?? ''));
    }
  }
});
