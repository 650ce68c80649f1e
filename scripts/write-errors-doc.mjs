// Writes docs/reference/errors.md from the error registry (dist/core/error-registry.js, so build
// first). With
// --stdout it only prints, for the test that holds the document equal to the registry.
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { errorRegistry, exitCodes } from '../dist/core/error-registry.js';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const exitMeanings = {
  ok: 'success; for `verify`, the states are equal; for `plan`, every check passed',
  unexpected: 'an unexpected failure of the machine or of Quorumshift',
  usage: 'the command line, a URI or a configuration file is wrong',
  refused: 'refused in the current state, or a check of `plan` failed; nothing was changed',
  notEquivalent: 'the states differ',
  corrupt: 'stored bytes are damaged',
  busy: 'another process holds the resource; the same command may succeed later',
  unreachable: 'Temporal, the API, a control worker or an agent does not answer',
  needsOperator:
    'a run failed, was terminated, or waits for an operator; a resume has left a decision standing',
  rolledBack: 'the watched run was rolled back',
  abandoned: 'the watched run was abandoned, or another run replaced it',
  partly:
    'the watched rollout skipped or rolled back some members or clusters, or `enroll` stopped midway',
  timedOut: '`--timeout` has expired; the watched run continues',
  missed: 'the watched run ended without reaching the `--until` state',
  holdKept: 'a pause or a stop is not in effect yet, but the control store keeps it',
  holdNotOnMachine: 'the same, and it has not reached a machine whose node may be stopped',
  differences: 'the dry run of an apply has found differences',
};

function exitCodeRows() {
  return Object.entries(exitCodes).map(([name, code]) => {
    const meaning = exitMeanings[name];
    if (meaning === undefined) throw new Error(`exitMeanings lacks "${name}"`);
    return `| ${code} | ${meaning} |`;
  });
}

function section([code, { message, retryable, httpStatus, exitCode, remedy }]) {
  const retry = retryable ? 'a retry may succeed' : 'a retry alone does not help';
  return [
    `### ${code}`,
    `> ${message}`,
    `${remedy}`,
    `Exit code ${exitCode}, HTTP status ${httpStatus}; ${retry}.`,
  ].join('\n\n');
}

const document = `${[
  '# Errors and exit codes',
  'Generated from `core/error-codes/` by `node scripts/write-errors-doc.mjs`; do not edit by hand.',
  '## Exit codes',
  ['| exit code | meaning |', '| --- | --- |', ...exitCodeRows()].join('\n'),
  '## Errors',
  'Every error has a code, a message and a remedy. `{name}` stands for a value, which the API also returns in `details`. Programs should match the code, because messages can change between releases.',
  ...Object.entries(errorRegistry)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(section),
].join('\n\n')}\n`;

if (process.argv.includes('--stdout')) process.stdout.write(document);
else writeFileSync(join(root, 'docs', 'reference', 'errors.md'), document);
