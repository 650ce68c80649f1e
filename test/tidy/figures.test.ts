/** A figure has its home in one section of the benchmarks, to which each repetition links. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

/** By anchor, the text between a heading and the next one. */
function sectionsOf(path: string): Map<string, string> {
  const parts = readFileSync(path, 'utf8').split(/^#+ /m);
  return new Map(
    parts.map((part) => {
      const [heading = '', ...lines] = part.split('\n');
      const anchor = heading
        .toLowerCase()
        .replaceAll(/[^\w -]/g, '')
        .replaceAll(' ', '-');
      return [anchor, lines.join('\n')];
    }),
  );
}

function numbersIn(text: string): string[] {
  return text.match(/(?<![\w.,])\d+(?:[.,]\d+)*/g) ?? [];
}

const benchmarks = sectionsOf('docs/internals/benchmarks.md');

const summaries = [
  ['the README', sectionsOf('README.md').get('performance') ?? ''],
  ['the head of the benchmarks', benchmarks.get('ten-figures-to-decide-by') ?? ''],
] as const;

test.each(summaries)('each figure in %s is in the section that its line links to', (_, text) => {
  const lines = text.split('\n').filter((line) => numbersIn(line).length > 0);
  expect(lines.length).toBeGreaterThan(2);
  for (const line of lines) {
    const anchor = /\((?:docs\/internals\/benchmarks\.md)?#([\w-]+)\)/.exec(line)?.[1] ?? '';
    const atHome = numbersIn(benchmarks.get(anchor) ?? '');
    expect(
      numbersIn(line).filter((number) => !atHome.includes(number)),
      line,
    ).toEqual([]);
  }
});

test.each(summaries)('%s names no processor, because its figures are from several', (_, text) => {
  expect(text).not.toMatch(/Xeon|EPYC|Intel|AMD/);
});
