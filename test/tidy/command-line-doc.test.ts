import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

import { exitCodes } from '../../core/error-registry.ts';
import { root } from './source-files.ts';

const page = readFileSync(join(root, 'docs', 'reference', 'command-line.md'), 'utf8');

test('docs/reference/command-line.md has every command and option (node scripts/write-command-line-doc.mjs)', () => {
  const script = join(root, 'scripts', 'write-command-line-doc.mjs');
  const generated = execFileSync(process.execPath, [script, '--stdout'], { encoding: 'utf8' });
  expect(page).toBe(generated);
});

test('the page of errors, to which it links, explains every exit code', () => {
  expect(page).toContain('(errors.md#exit-codes)');
  const errors = readFileSync(join(root, 'docs', 'reference', 'errors.md'), 'utf8');
  const [, explained = ''] = errors.split('## Exit codes');
  for (const code of Object.values(exitCodes))
    expect(explained).toMatch(new RegExp(`^\\| ${code} `, 'm'));
});
