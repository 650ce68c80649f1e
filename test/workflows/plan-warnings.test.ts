import { expect, test } from 'vitest';

import { warningsOf } from '../../workflows/cluster/plan-cluster.ts';
import { raft } from './situations.ts';

test('the plan of a cluster shows the warnings of each preflight, and no other finding', () => {
  const passed = { check: 'a check', ok: true, measured: 'fine', limit: '', remedy: '' };
  const warning = { ...passed, measured: 'no repoint hook', remedy: 'add one' };
  const refusal = { ...warning, ok: false, measured: 'the disk is full' };
  const plans = [
    { member: 'n1', findings: [passed, refusal] },
    { member: 'n2', findings: [warning, passed] },
  ];
  expect(warningsOf([], plans)).toEqual([{ member: 'n2', reason: 'no repoint hook' }]);
});

test('the plan warns of a member that answers without its id, unless its leader rates it', () => {
  const views = {
    unnamed: raft('n1'),
    named: { ...raft('n1'), raftId: 'n1' },
    standby: { ...raft('n1'), program: 'vault' },
    silent: null,
  } as const;
  const seen = Object.entries(views).map(([member, view]) => {
    return { member, raftId: member, raft: view, problem: null, halfWay: null };
  });
  expect(warningsOf(seen, [])).toMatchObject([{ member: 'unnamed' }]);
});
