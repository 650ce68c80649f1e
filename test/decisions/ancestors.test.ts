/** Which fields make a copy's state one that the kept copy is known to continue [CUT-26]. */
import { expect, test } from 'vitest';

import { isAncestor } from '../../activities/steps/checks/rivals.ts';
import type { Migration } from '../../storage/binding/migration/copies.ts';
import { outlineToJson, type StateOutline } from '../../storage/binding/migration/state-outline.ts';

const copied: StateOutline = {
  firstIndex: 1n,
  lastIndex: 10n,
  lastTerm: 2n,
  snapshotIndex: 0n,
  term: 3n,
  vote: 'n1',
};
const onTarget: StateOutline = { ...copied, lastIndex: 20n, lastTerm: 4n, term: 4n, vote: 'n2' };

/** Returns a migration whose record has only the results that name states. */
function recorded(direction: Migration['direction'], copy: object): Migration {
  const results = [
    { did: 'copy', outcome: 'done', info: copy },
    { did: 'probe', outcome: 'done', info: { targetState: outlineToJson(onTarget) } },
  ];
  return { direction, results } as unknown as Migration;
}

const forward = recorded('forward', { sourceState: outlineToJson(copied) });

test.for<[Partial<StateOutline>, boolean]>([
  [{}, true],
  [{ firstIndex: 5n, snapshotIndex: 4n }, true],
  [{ lastIndex: 11n }, false],
  [{ lastTerm: 3n }, false],
  [{ term: 5n }, false],
  [{ vote: 'n3' }, false],
  [{ vote: null }, false],
])('a copy that differs from a recorded state by %o is an ancestor: %s', ([changed, expected]) => {
  for (const state of [copied, onTarget])
    expect(isAncestor(forward, { ...state, ...changed }, 'target')).toBe(expected);
});

test('a copy that mixes the fields of two recorded states is not accepted as an earlier state of the kept copy', () => {
  expect(isAncestor(forward, { ...copied, term: 4n, vote: 'n2' }, 'target')).toBe(false);
});

test('the target’s later state is an ancestor of the source only after the copy back', () => {
  expect(isAncestor(forward, onTarget, 'source')).toBe(false);
  expect(isAncestor({ ...forward, direction: 'back' }, onTarget, 'source')).toBe(true);
});

test('if a record from an earlier release has no states, a copy counts as an ancestor by its last index', () => {
  const earlier = recorded('forward', { firstIndex: '1', lastIndex: '10' });
  expect(isAncestor(earlier, { ...copied, term: 9n }, 'target')).toBe(true);
  expect(isAncestor(earlier, onTarget, 'target')).toBe(false);
});
