/** What a fleet's state keeps when its run continues as new, and which states are impossible. */
import { expect, test } from 'vitest';

import { fleetInvariants } from '../../workflows/fleet/invariants.ts';
import { packFleet, unpackFleet } from '../../workflows/fleet/state.ts';
import { brokenInvariants } from '../../workflows/shared/invariants.ts';
import { nowMs } from './fleet-rows.ts';
import { described, type Begun, type Described } from './fleet-states.ts';

test.each<Begun>([
  { isUnapproved: true },
  { rollingBack: true },
  { finalizes: true },
  { counts: true },
  { hasRefused: true },
  { accounts: [{ subject: 'replica/c0/n1', isDown: true }] },
])('a soaking cluster keeps %j', (more) => {
  const state = described({ clusters: [{ standing: 'soaking', ...more }] });
  expect(unpackFleet(packFleet(state), nowMs).clusters).toEqual(state.clusters);
});

test.each<[Described, string[]]>([
  [{ opening: { is: 'unopened' }, clusters: [{}] }, ['an unopened rollout has no clusters']],
  [{ clusters: [{}, { cluster: 'c0' }] }, ['no cluster is followed twice']],
  [{ clusters: [{}], cursor: 0 }, ['a cluster that is followed counts as begun']],
  [{ announced: 4 }, ['a wave is announced only after its approval']],
  [{ announced: 4, opening: { is: 'adopting', from: 0 } }, []],
])('%j breaks the invariants %j', (given, broken) => {
  const state = described({ announced: 0, ...given });
  expect(brokenInvariants(fleetInvariants, state)).toEqual(broken);
});
