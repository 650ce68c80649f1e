/**
 * The product advises no plain `resume`. This reads the errors and every other text in the source.
 * The simulator applies the same rule to each status and notification that it sees.
 */
import { expect, test } from 'vitest';

import { plainResumes } from '../setup/plain-resumes.ts';
import { sourceFiles } from './source-files.ts';

/** Comments may name a command, because they are not advice to an operator. */
const comments = /^\s*(?:\/\/|\/?\*).*$/gm;

test('no error, status or notification advises a resume without an option such as --lift [OPS-16]', () => {
  const files = sourceFiles(['.ts', '.tsx', '.yaml']).filter(
    ({ path }) => !/^(test|bench)\//.test(path),
  );
  expect(files.map(({ path }) => path)).toContain('core/error-codes/migration.ts');
  const found = files.flatMap(({ path, text }) =>
    plainResumes(text.replaceAll(comments, '')).map((command) => `${path}: ${command}`),
  );
  expect(found).toEqual([]);
});

test.for([
  ['Run "quorumshift fleet resume prod".', 1],
  ['run `resume`, or `cluster resume kv --allow stop-leader`', 2],
  ['quorumshift resume kv/n2 --if-interrupted, or "quorumshift schedule resume weekly"', 0],
] as const)('the check counts each resume without a safe option in: %s', ([text, count]) => {
  expect(plainResumes(text)).toHaveLength(count);
});
