/** Which clusters a fleet takes first. */
import { expect, test } from 'vitest';

import { nextAction } from '../../workflows/fleet/next-action.ts';
import { againstBudget } from '../../workflows/fleet/state.ts';
import { candidate, nowMs } from './fleet-rows.ts';
import { described, oneWave, type Begun, type Described } from './fleet-states.ts';

const alone = { ...oneWave, concurrency: { clusters: 1 } };
const retried: Begun = { standing: 'failed', retry: true };
const late: Described = { policy: { deadlineSeconds: 1 }, startedMs: 0 };
const adopted: Described = { opening: { is: 'adopted', settledMs: 0, lostFrom: 0 } };
const canary = { do: 'begin', clusters: [candidate(0)] };
const adoptLost = { do: 'adopt-lost', from: 0 };
const wait = { do: 'wait', untilMs: expect.any(Number) as number };
const to = (action: string, ...clusters: string[]): object => ({ do: action, clusters });

test.each<[string, Described, object]>([
  ['a fleet without clusters ends', { total: 0 }, { do: 'end', outcome: 'finalized' }],
  ['lost clusters are found before any begins [OPS-16]', adopted, adoptLost],
  [
    'a fleet does not query a silent cluster that has already ended',
    { clusters: [{ standing: 'ended', heardMs: -1e9 }], stands: ['paused'] },
    wait,
  ],
  [
    'a cluster adopted from a later wave waits for its turn, although its wave is approved',
    { clusters: [{}, { standing: 'between-steps', isUnapproved: true }] },
    wait,
  ],
  [
    'a fleet that has 100 candidates begins without reading the next page',
    { total: 200, nextPage: 100, candidates: Array.from({ length: 100 }, (_, n) => candidate(n)) },
    canary,
  ],
])('%s', (_name, given, action) => {
  expect(nextAction(described(given), nowMs)).toEqual(action);
});

test.each<[string, Described, object]>([
  [
    'a fleet that rolls back first adopts its lost clusters',
    { ...adopted, stands: ['rolled-back'] },
    adoptLost,
  ],
  [
    'a failed cluster can be retried even after the fleet’s deadline',
    { ...late, clusters: [retried] },
    to('retry', 'c0'),
  ],
  [
    'a failed cluster with a node down is restarted without a free slot [AVAIL-5]',
    {
      policy: alone,
      clusters: [{}, { ...retried, accounts: [{ subject: 'replica/c1/n1', isDown: true }] }],
    },
    to('restart', 'c1'),
  ],
  [
    'a cluster that lost its workflow gets the only slot before another retry',
    { policy: alone, clusters: [retried, { ...retried, lost: 1 }] },
    to('retry', 'c1'),
  ],
  [
    'a cluster’s machines are read before it rolls back',
    { stands: ['rolled-back'], clusters: [{ standing: 'soaked', hosts: [] }] },
    { do: 'read-machines', position: 0 },
  ],
])('%s', (_name, given, action) => {
  expect(nextAction(described(given), nowMs)).toEqual(action);
});

test.each([
  [['free'], to('roll-back', 'c0')],
  [[], wait],
])(
  'behind a hundred blocked rollbacks, a cluster on the machines %j gets the action %j',
  (hosts, next) => {
    const blocked = Array.from({ length: 100 }, (): Begun => ({
      standing: 'soaked',
      hosts: ['m'],
    }));
    const going = { rollingBack: true, hosts: ['m'] };
    const clusters: Begun[] = [{ standing: 'soaked', hosts }, ...blocked, going];
    expect(nextAction(described({ total: 102, stands: ['rolled-back'], clusters }), nowMs)).toEqual(
      next,
    );
  },
);

test('a cluster that has recovered and awaits its second step does not count against the failure budget', () => {
  const clusters: Begun[] = [{ standing: 'between-steps', counts: true }];
  expect(againstBudget(described({ clusters }))).toEqual([]);
});
