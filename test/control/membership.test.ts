/** The proof that a cluster belongs to a fleet's signed order. */
import { expect, test } from 'vitest';

import { clusterRollout } from '../../client/rollout-request.ts';
import { ClusterTree, provenMembership } from '../../control/signing/membership.ts';

const members = ['1', '2'].map((n) => ({ member: `n${n}`, host: `m${n}`, source: 'local:///a' }));
const policy = { target: 'rocksdb:///b' };
const rollout = clusterRollout({ cluster: 'kv', members, policy, rolloutId: 'r' }, 'ann');

test.each([1, 2, 5, 3_334])(
  'a cluster’s proof of membership among %i clusters is short, and fails if altered [OPS-9]',
  (count) => {
    const clusters = Array.from({ length: count }, (_, i) => ({ ...rollout, cluster: `c${i}` }));
    const tree = new ClusterTree(clusters);
    for (const position of [0, count >> 1, count - 1]) {
      const text = tree.membershipOf(`c${position}`);
      expect(text.length).toBeLessThan(3_000);
      expect(provenMembership(text, tree.root)).toMatchObject({ position });
      expect(provenMembership(text.replace('"m2"', '"m3"'), tree.root)).toBeNull();
      const moved = JSON.stringify({ ...JSON.parse(text), position: position + 2 ** 20 });
      expect(provenMembership(moved, tree.root)).toBeNull();
    }
  },
);
