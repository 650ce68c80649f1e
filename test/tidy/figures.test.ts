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

const head = benchmarks.get('ten-figures-to-decide-by') ?? '';
const readme = sectionsOf('README.md');

test('each figure in the head of the benchmarks is in the section that its line links to', () => {
  const lines = head.split('\n').filter((line) => numbersIn(line).length > 0);
  expect(lines.length).toBeGreaterThan(2);
  for (const line of lines) {
    const anchor = /\(#([\w-]+)\)/.exec(line)?.[1] ?? '';
    const atHome = numbersIn(benchmarks.get(anchor) ?? '');
    expect(
      numbersIn(line).filter((number) => !atHome.includes(number)),
      line,
    ).toEqual([]);
  }
});

test('that head names no processor, because its figures are from several', () => {
  expect(head).not.toMatch(/Xeon|EPYC|Intel|AMD/);
});

test('the README has no measurement, and only versions that the limits list as tested', () => {
  expect([...readme.values()].join('')).not.toMatch(/\d (m?s|[MG]i?B)\b/);
  const tested = sectionsOf('docs/troubleshoot/limits.md').get('platforms-and-testing') ?? '';
  const versions = readme.get('maturity')?.match(/\d+\.\d+\.\d+/g) ?? [];
  expect(versions.length).toBeGreaterThan(2);
  expect(numbersIn(tested)).toEqual(expect.arrayContaining(versions));
});
