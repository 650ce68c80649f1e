/** The README and the pages under docs/: what they name is there. */
import { expect, test } from 'vitest';

import { brokenLinks } from './page-links.ts';
import { root, sourceFiles } from './source-files.ts';

const pages = sourceFiles(['.md']).filter(({ path }) => !path.startsWith('.'));

test('every link of a page leads to a file and a heading that are there', () => {
  expect(pages.length).toBeGreaterThan(10);
  expect(pages.flatMap((page) => brokenLinks(root, page))).toEqual([]);
});

test('every page that a message or a comment names is there', () => {
  const named = sourceFiles(['.ts', '.tsx', '.go', '.h', '.proto', '.yaml'])
    .filter(({ path }) => !path.startsWith('test/'))
    .flatMap(({ text }) => text.match(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
  expect(named.length).toBeGreaterThan(50);
  const text = named.map((link) => `[](${link})`).join('\n');
  expect(brokenLinks(root, { path: 'messages', text })).toEqual([]);
});

test('every text in the table of waits is one that the product prints', () => {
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
