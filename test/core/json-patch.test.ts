import { array, assert, constantFrom, jsonValue, nat, property, record } from 'fast-check';
import { expect, test } from 'vitest';

import { applyPatch, patchBetween } from '../../core/text/json-patch.ts';

test('whatever has changed, the patch makes the second value from the first, which stays', () => {
  // Few names, so that items return, move and have doubles.
  const item = record({ kind: constantFrom('a', 'b', 'c', 'd'), state: nat(2) });
  const value = record({
    'a/~b': array(item),
    list: array(nat(3)),
    any: jsonValue(),
  });
  assert(
    property(value, value, (before, after) => {
      const first = structuredClone(before);
      expect(applyPatch(before, patchBetween(before, after))).toEqual(after);
      expect(before).toEqual(first);
    }),
  );
});

test('a key named __proto__ is added, changed and removed like any other', () => {
  let value: unknown = {};
  for (const text of ['{"__proto__":{"a":1}}', '{"__proto__":{"a":2}}', '{"__proto__":3}', '{}']) {
    value = applyPatch(value, patchBetween(value, JSON.parse(text)));
    expect(JSON.stringify(value)).toBe(text);
  }
  expect(() => applyPatch({}, [{ op: 'add', path: '/__proto__/a', value: 1 }])).toThrow(
    'does not exist',
  );
});

const runs = Array.from({ length: 1_000 }, (_, i) => ({
  kind: 'cluster',
  name: `c${i}`,
  state: 0,
}));

test('one that changes, one that begins, one that ends and one that moves are an operation or two each', () => {
  const after: unknown[] = runs.map((run, i) => (i === 500 ? { ...run, state: 1 } : run));
  after.splice(900, 1);
  after.unshift({ kind: 'cluster', name: 'new', state: 0 }, ...after.splice(700, 1));
  expect(patchBetween({ runs }, { runs: after })).toEqual([
    { op: 'add', path: '/runs/0', value: { kind: 'cluster', name: 'new', state: 0 } },
    { op: 'add', path: '/runs/1', value: runs[700] },
    { op: 'replace', path: '/runs/502/state', value: 1 },
    { op: 'remove', path: '/runs/702' },
    { op: 'remove', path: '/runs/901' },
  ]);
});
