/** No command of the README or a tutorial escapes the tests that follow these pages. */
import { readdirSync, readFileSync } from 'node:fs';

import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { fileIn } from './guide.ts';
import { shellBlocks } from './page-blocks.ts';

const block = (language: string, script: string) => `\`\`\`${language}\n${script}\n\`\`\`\n`;

test('every tutorial is followed by a test', () => {
  const tests = readdirSync('test/docs')
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => readFileSync(`test/docs/${name}`, 'utf8'))
    .join('');
  const pages = readdirSync('docs/tutorials').map((name) => `docs/tutorials/${name}`);
  expect(pages.filter((page) => !tests.includes(`Reader.open('${page}')`))).toEqual([]);
});

test('each command of the README is run by the gate, on machines, or against the demo', () => {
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

test('shell blocks are run, except those that the gate runs or that need braft', () => {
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
] as const)('a block that %s is refused', ([, page]) => {
  expect(() => shellBlocks(page)).toThrow(/would not be run|not a program that CI lacks/);
});
