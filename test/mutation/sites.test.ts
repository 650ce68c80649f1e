import { runInNewContext } from 'node:vm';

import { expect, test } from 'vitest';

import { sitesIn, withSwitches, type Site } from './sites.ts';

/** Runs the code without a mutant, and then with each of this kind. Returns what each run noted. */
function tracesOf(body: string, kind: Site['kind']): Promise<string[]> {
  const code = `(async () => { ${body} })()`;
  const sites = sitesIn(code).map((site, id) => ({ ...site, id }));
  const mutants = [-1, ...sites.filter((site) => site.kind === kind).map(({ id }) => id)];
  return Promise.all(
    mutants.map(async (mutant) => {
      let trace = '';
      await runInNewContext(withSwitches(code, sites), {
        note: (text: string) => (trace += text),
        $decide: (id: number, value: boolean) => (id === mutant ? !value : value),
      });
      return trace;
    }),
  );
}

const steps = `await note('a'); if (1 < 2) await note('b'); note('c'); note('d');`;

test('each awaited statement is deleted once', async () => {
  expect(await tracesOf(steps, 'omission')).toEqual(['abcd', 'bcd', 'acd']);
});

test('two neighbors are swapped if one is awaited', async () => {
  expect(await tracesOf(steps, 'order')).toEqual(['abcd', 'bacd', 'acbd']);
});

test.each([
  ['>', ['45', '345', '5']],
  ['>=', ['345', '45', '2345']],
  ['<', ['12', '123', '1']],
  ['<=', ['123', '12', '1234']],
])('the boundary of %s moves by one in each direction', async (operator, traces) => {
  const loop = `for (const n of [1n, 2n, 3n, 4n, 5n]) if (n ${operator} 3n) note(n);`;
  expect(await tracesOf(loop, 'boundary')).toEqual(traces);
});
