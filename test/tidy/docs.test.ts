/** Checks that whatever the README and the pages under docs/ refer to exists. */
import { expect, test } from 'vitest';

import { brokenLinks } from './page-links.ts';
import { root, sourceFiles } from './source-files.ts';

const pages = sourceFiles(['.md']).filter(({ path }) => !path.startsWith('.'));

test('every link in the documentation leads to an existing file and heading', () => {
  expect(pages.length).toBeGreaterThan(10);
  expect(pages.flatMap((page) => brokenLinks(root, page))).toEqual([]);
});

test('every documentation page that a message or a comment names exists', () => {
  const named = sourceFiles(['.ts', '.tsx', '.go', '.h', '.proto', '.yaml'])
    .filter(({ path }) => !path.startsWith('test/'))
    .flatMap(({ text }) => text.match(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
  expect(named.length).toBeGreaterThan(50);
  const text = named.map((link) => `[](${link})`).join('\n');
  expect(brokenLinks(root, { path: 'messages', text })).toEqual([]);
});

test('every wait message in the troubleshooting table occurs in the source code', () => {
  const page = pages.find(({ path }) => path === 'docs/troubleshoot/README.md')?.text ?? '';
  const table = page.split(/^## /m).find((section) => section.startsWith('A run waits')) ?? '';
  const texts = table.match(/(?<=^\| `)[^`]+/gm) ?? [];
  const sources = sourceFiles(['.ts']).filter(({ path }) => !path.startsWith('test/'));
  expect(texts.length).toBeGreaterThan(10);
  expect(texts.filter((wait) => !sources.some(({ text }) => text.includes(wait)))).toEqual([]);
});

test('the page on holds has at most 1,200 words', () => {
  const { text = '' } = pages.find(({ path }) => path === 'docs/operate/holds.md') ?? {};
  expect(text).toContain('## Resume');
  expect(text.trim().split(/\s+/).length).toBeLessThanOrEqual(1_200);
});
