/** Each part of a rollout's state has one owner. These tests cover what types cannot enforce. */
import { ReplicaState } from '../../workflows/replica/state.ts';
import { expect, test } from 'vitest';

import { sourceFiles } from '../tidy/source-files.ts';
import { described } from './fleet-states.ts';
import { cluster, migration } from './situations.ts';

test('a rollout’s state has at most 27 fields, and a member’s at most 20', () => {
  const state = cluster();
  expect(Object.keys(state).length).toBeLessThanOrEqual(27);
  expect(state.members.map((member) => Object.keys(member).length <= 20)).toEqual([
    true,
    true,
    true,
  ]);
});

test('a fleet’s state has at most 25 fields, and a migration’s at most 38', () => {
  const migrating = new ReplicaState({ input: migration(), inputDigest: '' }, 0);
  expect(Object.keys(described({})).length).toBeLessThanOrEqual(25);
  expect(Object.keys(migrating).length).toBeLessThanOrEqual(38);
});

test('among the top-level files of workflows/cluster, only state.ts bypasses `readonly`', () => {
  const getsPast = sourceFiles(['.ts'])
    .filter(({ path }) => /^workflows\/cluster\/[^/]+$/.test(path))
    .filter(({ text }) => /Object\.assign\(|Reflect\.set\(|-readonly/.test(text));
  expect(getsPast.map(({ path }) => path)).toEqual(['workflows/cluster/state.ts']);
});
