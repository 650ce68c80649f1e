import { expect, test } from 'vitest';

import type { FoundReplica } from '../../client/discovery/ask-machines.ts';
import { assembleGroups } from '../../client/discovery/assemble-groups.ts';
import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';

const peers = ['a:1:0', 'a:2:0', 'a:3:0'];

function node(i: number, given: object = {}, cluster = 'g'): FoundReplica {
  const source = families.expand(`local:///data/${cluster}`);
  const replica = { cluster, member: `n${i}` };
  return {
    host: `m${i}`,
    replica,
    source,
    raftId: `a:${i}:0:0`,
    peers,
    migrationId: null,
    ...given,
  };
}

const whole = (cluster: string): FoundReplica[] => [1, 2, 3].map((i) => node(i, {}, cluster));

test.each<[string, FoundReplica[]]>([
  ['no replica was found for a:3:0', []],
  ['no replica was found for a:4:0', [node(3, { peers: [...peers, 'a:4:0'] })]],
  ['n4 on m4 (a:4:0:0) is not in the Raft configuration of n1 on m1', [node(3), node(4)]],
  ['n1 on m1 (a:1:0:0) is not in the Raft configuration of n3 on m3', [node(3, { peers: [] })]],
  ['the adapters of n2 on m2 and n3 on m3 both reach a:2:0:0', [node(3, { raftId: 'a:2' })]],
  ['n2 on m2 and n2 on m3 need different member names', [node(3, { replica: node(2).replica })]],
  ['n3 on m3: it is down', [{ host: 'm3', replica: node(3).replica, problem: 'it is down' }]],
  ['migration r of n3 on m3 is still open', [node(3, { migrationId: 'r' })]],
])('a group is incomplete, and the others are not: %s [ROLL-8]', (reason, rest) => {
  const found = [...whole('g10'), node(1), node(2), ...rest, ...whole('g9')];
  expect(assembleGroups(found)).toMatchObject({
    complete: [{ cluster: 'g9' }, { cluster: 'g10' }],
    incomplete: [{ cluster: 'g', reason }],
  });
});

test('a selection keeps its order, ignores other groups, and reports an unknown name', () => {
  expect(assembleGroups([node(1), ...whole('a'), ...whole('b')], ['b', 'x', 'a'])).toMatchObject({
    complete: [{ cluster: 'b' }, { cluster: 'a' }],
    incomplete: [{ cluster: 'x' }],
  });
});

test.each([
  [true, 'rocksdb:///data/g'],
  [false, 'rocksdb:///data/g-new'],
])(
  'in a mixed group with keepsPaths %s, the member on the target family gets %s',
  (keepsPaths, log) => {
    const found = [node(1), node(2), node(3, { source: families.expand('rocksdb:///data/g') })];
    const [rollout] = clusterRollouts(families, {
      inventory: { version: 1, clusters: assembleGroups(found).complete },
      policy: rolloutPolicySchema.parse({ target: 'rocksdb://{path}-new' }),
      name: { rolloutId: 'r', requestedBy: 'test' },
      keepsPaths,
    });
    const moved = 'rocksdb:///data/g-new';
    expect(rollout?.members.map(({ target }) => target?.log)).toEqual([moved, moved, log]);
  },
);
