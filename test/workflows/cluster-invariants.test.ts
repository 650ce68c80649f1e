/** The simulator relies on these checks, so each one must notice the state that it rules out. */
import { expect, test } from 'vitest';

import { clusterInvariants } from '../../workflows/cluster/invariants.ts';
import { brokenInvariants } from '../../workflows/shared/invariants.ts';
import { asked, reports, soaks } from './cluster-rows.ts';
import { memberOf, type Setup } from './cluster-states.ts';
import { cluster, edit } from './situations.ts';

const back = { ...asked, next: 'out', sentMs: null };

function ofMember(name: string, fields: object): Setup {
  return (state) => Object.assign(memberOf(state, name), fields);
}

function ofStages(fields: object): Setup {
  return (state) => Object.assign(state.stages, fields);
}

const rows: [string, Setup][] = [
  ['unread exactly while it lacks its input', (state) => (edit(state).rollout = null)],
  [
    'has no members and no orders',
    (state) => {
      edit(state).rollout = null;
      ofStages({ lifecycle: { is: 'unread', early: [] }, preflight: { is: 'due' } })(state);
    },
  ],
  [
    'a rollback reaches the members exactly when they are found',
    ofStages({ direction: { is: 'back-once-found', decision: asked, pauses: 0 } }),
  ],
  ['no preflight runs before', ofStages({ lifecycle: { is: 'finding' } })],
  ['or soaks has a migration', ofMember('n1', { stage: 'moving' })],
  ['is of its present migration', ofMember('n2', { migrationId: 'r-s2' })],
  ['a soaking member has a position', ofMember('n2', { movedAs: null })],
  ['no two members have the same position', ofMember('n2', { movedAs: 2 })],
  ['neither finalized nor rolled back', ofMember('n1', { ordered: { final: asked } })],
  ['neither finalized nor rolled back', ofMember('n1', { back })],
  ['whose rollback was cancelled', ofMember('n2', { back, turn: { is: 'cancelled' } })],
];

test.each(rows)('a bad cluster state breaks only the invariant "%s"', (text, violate) => {
  const state = cluster({}, (one) => ['n2', 'n3'].map((name) => reports(one, name, soaks)));
  violate(state);
  expect(brokenInvariants(clusterInvariants, state)).toEqual([expect.stringContaining(text)]);
});

test('every cluster invariant has a test that violates it', () => {
  const texts = Object.keys(clusterInvariants);
  expect(texts.filter((text) => !rows.some(([part]) => text.includes(part)))).toEqual([]);
});
