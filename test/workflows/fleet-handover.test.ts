/** What a fleet's state keeps when its run continues as new, and which states are impossible. */
import { expect, test } from 'vitest';

import { presentFleetState } from '../../workflows/fleet/earlier-state.ts';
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

test('a release that kept no reports forgets them, and waits for new ones', () => {
  const packed = packFleet(described({ clusters: [{ said: {} }] }));
  const { clusters } = described({ clusters: [{ heardMs: nowMs + 1 }] });
  expect(unpackFleet(packed, nowMs + 1, false).clusters).toEqual(clusters);
});

test.each([
  ['hasOldRules', '0.3.0'],
  ['hasSecondRules', '0.4.0'],
  ['overlooksLostClusters', '0.6.0'],
  ['finalizesOverBudget', '0.8.0'],
  ['countsLaterSkips', '0.9.0'],
  ['hidesWaits', '0.10.0'],
  ['failsLostRollback', '0.10.0 b'],
])('the flag %s of 0.12.0 switches off only the rules of %s', (flag, release) => {
  const given = { ...packFleet(described({})), version: 2, isUnattended: true, [flag]: true };
  const sets = Object.entries(presentFleetState(given as never).ruleSets);
  expect(sets.filter(([, holds]) => !holds)).toEqual([[release, false]]);
});

test.each([
  [{ adoptFrom: 100 }, { is: 'adopting', from: 100 }],
  [{}, { is: 'adopted', settledMs: 7, lostFrom: 0 }],
  [{ lostFrom: null }, { is: 'adopted', settledMs: 7, lostFrom: null }],
])('a takeover that had reached %j before 0.12.0 continues as %j', (more, opening) => {
  const flags = { isOpened: true, isResumed: true, adoptFrom: null, settledMs: 7, ...more };
  const given = { ...packFleet(described({})), version: 1, ...flags };
  expect(presentFleetState(given as never).opening).toEqual(opening);
});

test.each<[Described, string[]]>([
  [{ opening: { is: 'unopened' }, clusters: [{}] }, ['an unopened rollout has no clusters']],
  [{ clusters: [{}, { cluster: 'c0' }] }, ['no cluster is followed twice']],
  [{ clusters: [{}], cursor: 0 }, ['a cluster that is followed counts as begun']],
  [{ announcedWaves: 4 }, ['a wave is announced only after its approval']],
  [{ announcedWaves: 4, opening: { is: 'adopting', from: 0 } }, []],
])('%j breaks the invariants %j', (given, broken) => {
  const state = described({ announcedWaves: 0, ...given });
  expect(brokenInvariants(fleetInvariants, state)).toEqual(broken);
});
