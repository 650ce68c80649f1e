import { expect, test } from 'vitest';

import { parsePolicy } from '../../control/inventory/inventory-file.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { policyWarnings, warningsOf } from '../../workflows/cluster/plan-cluster.ts';
import { rolloutOf } from '../../workflows/cluster/state.ts';
import { cluster, raft } from './situations.ts';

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

test.for<[string, RegExp]>([
  ['minReclaimable: 30', /write "30%"/],
  ['minReclaimable: 30%', /^$/],
  ['minReclaimable: 30MiB', /^$/],
  ['skipReplacedAfterSeconds: 1h', /^$/],
  ['replica: { probeEverySeconds: 0 }', /^$/],
  ['skipReplacedAfterSeconds: 1h\nreplica: { probeEverySeconds: 0 }', /needs probes/],
])('the plan of a policy with %j warns %s', ([text, expected]) => {
  const policy = parsePolicy(controlPlaneFamilies, `compact: true\n${text}`, 'policy.yaml');
  const warnings = policyWarnings({ ...rolloutOf(cluster()), policy });
  expect(warnings.map(({ reason }) => reason).join()).toMatch(expected);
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
