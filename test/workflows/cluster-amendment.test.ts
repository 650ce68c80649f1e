import { expect, test } from 'vitest';

import { amend, unfinishedBesides } from '../../workflows/cluster/amendment.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { rolloutOf, type ClusterState } from '../../workflows/cluster/state.ts';
import { asked, reports, soaks } from './cluster-rows.ts';
import { cluster, nowMs, uris } from './situations.ts';

const n4 = { member: 'n4', host: 'n4', agentId: null, raftId: 'n4', source: uris, target: uris };

const stagesOf = ({ members }: ClusterState) =>
  members.map(({ spec, stage }) => `${spec.member} ${stage}`).join(', ');

test('a member that joins is checked before it begins, and needs a new approval [ROLL-2]', () => {
  const state = cluster({ approval: 'per-cluster' }, (one) => reports(one, 'n2', soaks));
  Object.assign(state.controls, {
    approvedBy: 'ada',
    amendment: [...rolloutOf(state).members, n4],
  });
  expect(nextAction(state, nowMs).do).toBe('amend');
  amend(state, state.controls.amendment ?? []);
  expect(stagesOf(state)).toBe('n1 pending, n2 soaking, n3 pending, n4 pending');
  expect([nextAction(state, nowMs).do, state.controls.approvedBy]).toEqual(['preflight', null]);
});

test('a member that joins during a rollback is not migrated', () => {
  const state = cluster({}, (one) => reports(one, 'n2', soaks));
  rollBack(state, null, asked);
  amend(state, [...rolloutOf(state).members, n4]);
  expect(stagesOf(state)).toBe('n1 skipped, n2 soaking, n3 skipped, n4 skipped');
});

test('a member is removed only if it has no open migration', () => {
  const state = cluster({}, (one) => reports(one, 'n2', soaks));
  const first = rolloutOf(state).members.slice(0, 1);
  expect(unfinishedBesides(state, first).map(({ spec }) => spec.member)).toEqual(['n2']);
  amend(state, first);
  expect(stagesOf(state)).toBe('n1 pending, n2 soaking');
});
