/**
 * Nothing advises a plain `resume`. This reads the manual, the errors, the help and every text in
 * the source. The simulator applies the same rule to each status and notification that it sees.
 */
import { expect, test } from 'vitest';

import { plainResumes } from '../setup/plain-resumes.ts';
import { sourceFiles } from './source-files.ts';

/** These name a command, and advise nothing. */
const [headings, comments] = [/^### .*$/gm, /^\s*(?:\/\/|\/?\*).*$/gm];

test('no page, error, help, status or notification advises a plain resume [OPS-16]', () => {
  const files = sourceFiles(['.md', '.ts', '.tsx', '.yaml']).filter(
    ({ path }) => !path.startsWith('test/') && path !== 'CHANGELOG.md',
  );
  expect(files.map(({ path }) => path)).toEqual(
    expect.arrayContaining(['docs/reference/errors.md', 'docs/reference/command-line.md']),
  );
  const found = files.flatMap(({ path, text }) =>
    plainResumes(text.replaceAll(path.endsWith('.md') ? headings : comments, '')).map(
      (command) => `${path}: ${command}`,
    ),
  );
  expect(found).toEqual([]);
});

test.for([
  ['Run "quorumshift fleet resume prod".', 1],
  ['run `resume`, or `cluster resume kv --allow stop-leader`', 2],
  ['quorumshift resume kv/n2 --if-interrupted, or "quorumshift schedule resume weekly"', 0],
] as const)('the rule finds the plain resumes in: %s', ([text, count]) => {
  expect(plainResumes(text)).toHaveLength(count);
});
