/** What a fleet's state keeps when its run continues as new, and which states are impossible. */
import { expect, test } from 'vitest';

import { fleetInvariants } from '../../workflows/fleet/invariants.ts';
import { brokenInvariants } from '../../workflows/shared/invariants.ts';
import {
  continuation,
  continuedFrom,
  described,
  type Begun,
  type Described,
} from './fleet-states.ts';

test.each<Begun>([
  { isUnapproved: true },
  { rollingBack: true },
  { finalizes: true },
  { counts: true },
  { hasRefused: true },
  { accounts: [{ subject: 'replica/c0/n1', isDown: true }] },
])('a soaking cluster keeps %j when its fleet continues as new', (more) => {
  const state = described({ clusters: [{ standing: 'soaking', hosts: [], ...more }] });
  expect(continuedFrom(continuation(state)).clusters).toEqual(state.clusters);
});

test.each<[Described, string[]]>([
  [{ opening: { is: 'unopened' }, clusters: [{}] }, ['an unopened rollout has no clusters']],
  [{ clusters: [{}, { cluster: 'c0' }] }, ['no cluster is followed twice']],
  [{ clusters: [{}], cursor: 0 }, ['a cluster that is followed counts as begun']],
  [{ announced: 4 }, ['a wave is announced only after its approval']],
  [{ announced: 4, opening: { is: 'adopting', from: 0 } }, []],
])('the fleet state %j breaks the invariants %j', (given, broken) => {
  const state = described({ announced: 0, ...given });
  expect(brokenInvariants(fleetInvariants, state)).toEqual(broken);
});

test('a fleet that is finalizing 8,000 clusters continues as new with less than 1 MB of state [OPS-6]', () => {
  const clusters = Array.from({ length: 8_000 }, (_, n): Begun => {
    return { cluster: `consul-eu-west-${n}`, standing: 'soaked', finalize: 'sent' };
  });
  const state = described({ clusters });
  expect(continuation(state).length).toBeLessThan(1_000_000);
  expect(continuedFrom(continuation(state)).clusters.at(-1)?.finalize).toBe('sent');
});
