/** How a fleet handles its clusters' reports. */
import { expect, test } from 'vitest';

import { isUnfollowed, loseCluster, receiveReport } from '../../workflows/fleet/results.ts';
import { noteEnded, type FleetState } from '../../workflows/fleet/state.ts';
import type { SentClusterReport } from '../../workflows/messages.ts';
import { nowMs, report } from './fleet-rows.ts';
import { described, type Begun, type Described } from './fleet-states.ts';

type Said = Partial<SentClusterReport>;

function fateOf({ clusters: [member], endings, notices }: FleetState): object {
  return { standing: member?.standing, endings, notices: notices.map(({ text }) => text) };
}

const moving = { standing: 'under-way', endings: [], notices: [] };
const ended = (outcome: string, more: object = {}): object => ({
  standing: 'ended',
  endings: [{ cluster: 'c0', outcome, reason: null, ...more }],
  notices: [],
});
const failed = (reason: string): object => ({
  standing: 'failed',
  endings: [],
  notices: [
    `c0 failed, and the fleet f begins no further cluster: ${reason}. Fix the cause, then run "quorumshift fleet resume f --lift none".`,
  ],
});
const back: Described = { stands: ['rolled-back'], clusters: [{ rollingBack: true }] };

test.each<[string, Described, Said, object]>([
  ['of another rollout is ignored', {}, { rolloutId: 'other', outcome: 'finalized' }, moving],
  ['that is out of date is ignored', { clusters: [{ said: {} }] }, { stage: 'failed' }, moving],
  [
    'that is the first of a new workflow run is accepted',
    { clusters: [{ said: {} }] },
    { seq: 1, stage: 'soaking' },
    { ...moving, standing: 'soaking' },
  ],
  [
    'of a finalize records the freed space',
    {},
    { outcome: 'finalized', effect: { freedBytes: 7 } },
    ended('finalized', { freedBytes: 7 }),
  ],
  [
    'of a deleted cluster’s end skips it without a notification [ROLL-9]',
    {},
    { outcome: 'abandoned', hasGivenUp: true, isDeleted: true },
    ended('skipped'),
  ],
  [
    'of a rollback before its turn ends the cluster',
    { stands: ['rolled-back'] },
    { outcome: 'rolled-back' },
    ended('rolled-back'),
  ],
  [
    'of an abandon in its rollback is a failure',
    back,
    { outcome: 'abandoned' },
    failed('it ended abandoned: by an operator'),
  ],
])('a cluster’s report to its fleet %s', (_name, given, said, fate) => {
  const state = described({ clusters: [{}], ...given });
  receiveReport(state, report(0, said), nowMs);
  expect(fateOf(state)).toEqual(fate);
});

test.each<[string, Described, object]>([
  ['stays ended', { clusters: [{ standing: 'ended' }] }, { standing: 'ended', lost: 0 }],
  ['continues its rollback', back, { standing: 'failed', lost: 1, retry: true }],
])('a cluster whose workflow is gone %s [OPS-6]', (_name, given, expected) => {
  const state = described(given);
  for (const member of state.clusters) loseCluster(state, member, 'it is gone');
  expect(state.clusters).toMatchObject([expected]);
});

test.each<[FleetState['opening'], Begun[], boolean]>([
  [{ is: 'fresh' }, [{}], false],
  [{ is: 'fresh' }, [{ standing: 'ended' }], true],
  [{ is: 'fresh' }, [], true],
  [{ is: 'adopting', from: 0 }, [], false],
  [{ is: 'adopted', settledMs: 0, lostFrom: 0 }, [], true],
])('a fleet (%j, clusters %j) lets c0 send notifications: %s', (opening, clusters, isLeft) => {
  expect(isUnfollowed(described({ opening, clusters }), report(0, {}))).toBe(isLeft);
});

test('a fleet counts every skipped cluster, and names the first fifty', () => {
  const state = described({ total: 100, policy: { waves: [{ clusters: '100%' }] } });
  for (let n = 0; n < 51; n += 1)
    noteEnded(state, n, { cluster: `c${n}`, outcome: 'skipped', reason: null });
  expect(state.tally.endedByWave).toEqual({ 0: { skipped: 51 } });
  expect(state.tally.skippedClusters?.at(-1)).toEqual({ cluster: 'c49', wave: 0, reason: null });
});
