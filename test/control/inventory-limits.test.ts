import { describe, expect, test } from 'vitest';

import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { problems } from './inventory-problems.ts';
import { families } from './open-store.ts';

describe('a very large inventory file', () => {
  test('aliases may be used, thousands of times', () => {
    const members = Array.from(
      { length: 3000 },
      (_, i) =>
        `  c${i}: { labels: *prod, members: { n1: { host: m1, source: "local:///d/${i}" } } }`,
    );
    const first =
      '  first: { labels: &prod { env: prod }, members: { n: { host: m, source: "local:///x" } } }';
    const text = `version: 1\nclusters:\n${first}\n${members.join('\n')}\n`;
    const { clusters } = parseInventory(families, text, 'i.yaml');
    expect(clusters.every(({ labels }) => labels['env'] === 'prod')).toBe(true);
  });

  test.each([
    [
      'aliases of aliases that stand for more than any memory holds',
      `a: &a [${'x,'.repeat(50)}]\n${Array.from({ length: 12 }, (_, i) => `b${i}: &b${i} [${`*${i === 0 ? 'a' : `b${i - 1}`},`.repeat(20)}]`).join('\n')}`,
      /expand to too much data/,
    ],
    [
      'one long text, named a hundred thousand times',
      `a: &a ${'x'.repeat(100_000)}\nb: [${'*a,'.repeat(100_000)}]`,
      /expand to too much data/,
    ],
    ['an alias of what holds it', 'a: &a { b: *a }', /^1:12 : the alias "\*a" refers to no/],
    ['lists in lists', `${'['.repeat(300)}1${']'.repeat(300)}`, /more than 100 levels deep/],
    ['lists in lists without an end', '['.repeat(200_000), /./],
  ])('%s: refused at once', (_what, text, says) => {
    const began = performance.now();
    expect(problems(text)[0]).toMatch(says);
    expect(performance.now() - began).toBeLessThan(20_000);
  });
});
