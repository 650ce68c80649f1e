/** Checks that a test runs every command of the README and of the tutorials. */
import { readdirSync, readFileSync } from 'node:fs';

import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { fileIn } from './guide.ts';
import { shellBlocks } from './page-blocks.ts';

const block = (language: string, script: string) => `\`\`\`${language}\n${script}\n\`\`\`\n`;

test('every tutorial has a test that runs its commands', () => {
  const tests = readdirSync('test/docs')
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => readFileSync(`test/docs/${name}`, 'utf8'))
    .join('');
  const pages = readdirSync('docs/tutorials').map((name) => `docs/tutorials/${name}`);
  expect(pages.filter((page) => !tests.includes(`Reader.open('${page}')`))).toEqual([]);
});

test('the README has no shell command beyond those that CI, the machine tests or the demo test run', () => {
  expect(shellBlocks(readFileSync('README.md', 'utf8'))).toEqual([]);
});

test('the guide to schedules shows the example policy', () => {
  const policy: unknown = parse(readFileSync('examples/rollout/compaction.yaml', 'utf8'));
  expect(parse(fileIn('docs/operate/schedule-fleet.md', 'yaml'))).toHaveProperty(
    'schedules.weekly.policy',
    policy,
  );
});

test('the guide to schedules shows the example gates', () => {
  expect(readFileSync('docs/operate/schedule-fleet.md', 'utf8')).toContain(
    readFileSync('examples/rollout/gates.yaml', 'utf8'),
  );
});

test('a page’s shell blocks are selected to run, except those that CI runs itself or that need braft', () => {
  const page = [
    block('sh', 'npm test    # runs the tests'),
    '## 1. Start\n',
    block('sh', '# no heading\nnpm test\nls'),
    `<!-- needs: braft -->\n\n${block('sh', 'kv_node')}`,
    block('json', '{}'),
  ].join('\n');
  expect(shellBlocks(page)).toEqual([{ section: 'Start', script: '# no heading\nnpm test\nls\n' }]);
});

test.for([
  ['has no language', block('', 'ls')],
  ['has another name for the shell', block('bash', 'ls')],
  ['shows a command as text', block('text', '$ ls')],
  ['needs a program that CI has', `<!-- needs: go -->\n${block('sh', 'ls')}`],
] as const)('a code block that %s is refused, because no test would run it', ([, page]) => {
  expect(() => shellBlocks(page)).toThrow(/would not be run|not a program that CI lacks/);
});
