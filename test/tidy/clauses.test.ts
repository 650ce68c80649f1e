/**
 * The clauses of docs/internals/guarantees.md: whatever is cited is there, and each one has a test.
 */
import { expect, test } from 'vitest';

import { sourceFiles, type SourceFile } from './source-files.ts';

const clause =
  /\b(?:(?:FAM|LOG|IMG|BOOT|DUAL|EQ|CUT|ROLL|AVAIL|OPS|SPACE|SITE|ENROLL|AUTH)-\d+|I\d+)\b/g;

/** A clause and its text, up to the next one. */
const definition = /^\*\*([A-Z]+-?\d+)\*\*(?:(?!^\*\*[A-Z]+-?\d+\*\*)[^])*/gm;

const files = sourceFiles(['.ts', '.mjs', '.go', '.c', '.md']);
const isPage = ({ path }: SourceFile) => /^docs\/internals\/guarantees[a-z-]*\.md$/.test(path);
const isTest = ({ path }: SourceFile) => /^(test|storage\/testing)\//.test(path);

const clauses = files
  .filter(isPage)
  .flatMap(({ text }) => [...text.matchAll(definition)])
  .map(([text, name = '']) => ({ name, text }));

function citedIn(chosen: readonly SourceFile[]): Set<string> {
  return new Set(chosen.flatMap(({ text }) => text.match(clause) ?? []));
}

test('each clause is stated once', () => {
  const names = clauses.map(({ name }) => name);
  expect(names.length).toBeGreaterThan(80);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

test('each clause that a file cites is stated', () => {
  const stated = new Set(clauses.map(({ name }) => name));
  const unknown = files.flatMap((file) =>
    [...citedIn([file])].filter((name) => !stated.has(name)).map((name) => `${file.path}: ${name}`),
  );
  expect(unknown).toEqual([]);
});

test('each clause is named by a test, or says why it has none', () => {
  const tested = citedIn(files.filter(isTest));
  const untested = clauses.filter(
    ({ name, text }) => !tested.has(name) && !/Not tested: /.test(text),
  );
  expect(untested.map(({ name }) => name)).toEqual([]);
});
