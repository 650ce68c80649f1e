/** Which requests a fleet refuses, and what the others change. */
import { expect, test } from 'vitest';

import { fleetRequests } from '../../workflows/fleet/requests.ts';
import type { FleetRequests } from '../../workflows/fleet/state.ts';
import { decision, described, ordersOf, unread, waiting, type Described } from './fleet-states.ts';
import { stand } from './standing.ts';
import { runHolds } from '../../workflows/shared/decisions.ts';

const operation = { ...decision, operationId: '1' };
const signed = { signed: { order: 'a signed text' } };
const perWave = { approval: 'per-wave', waves: [{ clusters: 2 }, { clusters: '100%' }] };
const noWave = 'Cannot approve fleet f: a wave must be waiting for approval, but it is running';
const c0 = { cluster: 'c0' };

test.each<[keyof FleetRequests, object, Described, string | null]>([
  ['approve', {}, { policy: perWave, clusters: [{ standing: 'failed' }] }, noWave],
  ['approve', signed, { policy: perWave, clusters: [{}] }, noWave],
  ['approve', signed, { policy: perWave, clusters: [{ standing: 'failed' }] }, null],
  ['allow', { allow: ['low-space'] }, {}, null],
  [
    'allow',
    { allow: ['low-space', 'unhealthy-node'] },
    {},
    'Cannot allow unhealthy-node in fleet f: that must be given to one cluster or member, but it is a fleet',
  ],
  [
    'skip',
    c0,
    { clusters: [{}] },
    'Cannot skip c0 in fleet f: the cluster must not be in progress, but it is under-way',
  ],
  ['skip', c0, { clusters: [unread] }, null],
  ['skip', c0, { clusters: [{ isBlocked: true }] }, null],
  ['skip', c0, { clusters: [{ standing: 'soaking', isDeleted: true }] }, null],
  [
    'rollback',
    {},
    { stands: ['rolled-back'] },
    'Cannot roll back fleet f: it must not be rolling back, but it is rolling-back',
  ],
  ['rollback', signed, { stands: ['rolled-back'] }, null],
  [
    'abandon',
    {},
    { outcome: 'finalized' },
    'Cannot abandon fleet f: it must not have ended, but it is ended',
  ],
])('a fleet accepts or refuses "%s" with %j by its state (%#)', (name, given, state, refusal) => {
  let message: string | null = null;
  try {
    fleetRequests[name].check?.(described(state), given as never);
  } catch (error) {
    message = (error as Error).message;
  }
  expect(message).toBe(refusal);
});

test('a fleet’s resume retries nothing while a later pause is still in force [OPS-3]', () => {
  const state = described({ clusters: [{}, { standing: 'failed' }] });
  const [first, later] = [stand(state, 'paused', decision), stand(state, 'paused')];
  fleetRequests.resume.apply(state, { ...operation, ends: [first.id] });
  expect(runHolds(state)).toEqual([later]);
  expect(state.clusters).toMatchObject([{ retry: false }, { retry: false }]);
  expect(ordersOf(state)).toEqual(['c0 decide', 'c1 decide']);
  state.orders = [];
  fleetRequests.resume.apply(state, { ...operation, ends: [later.id] });
  expect(runHolds(state)).toEqual([]);
  expect(state.clusters).toMatchObject([{ retry: false }, { retry: true }]);
  expect(ordersOf(state)).toEqual(['c0 resume', 'c1 decide']);
});

test('a fleet’s resume does not reach clusters that have their own pause or a paused member', () => {
  const clusters = [{ said: { waiting: waiting('paused') } }, { said: { paused: true } }, {}];
  const state = described({ clusters });
  fleetRequests.resume.apply(state, operation);
  expect(ordersOf(state)).toEqual([]);
});

test.each([true, false])(
  'a fleet restarts a failed cluster on request only if its workflow is absent (%s)',
  (absent) => {
    const state = described({ clusters: [{ standing: 'failed', absent }] });
    fleetRequests.continuePart.apply(state, { ...operation, part: 'c0' });
    expect(state).toEqual(described({ clusters: [{ standing: 'failed', absent, retry: absent }] }));
  },
);

test.each([
  [true, 1],
  [false, 2],
])('an approval with isRepeated %s leaves %i waves approved [ROLL-6]', (isRepeated, waves) => {
  const state = described({ policy: perWave });
  fleetRequests.approve.apply(state, { ...operation, wave: 1, isRepeated });
  expect(state.waves.approved).toBe(waves);
});

test('a repeated signed rollback does not pause the cluster that is rolling back', () => {
  const given: Described = {
    ...signed,
    stands: ['rolled-back'],
    clusters: [{ rollingBack: true }],
  };
  const state = described(given);
  fleetRequests.rollback.apply(state, { ...operation, by: 'bob' });
  expect(state).toEqual(described(given));
});

test('a fleet’s abandon reaches only the clusters that may not have read their configuration', () => {
  const state = described({ clusters: [{}, unread, { said: {} }, { standing: 'soaking' }] });
  fleetRequests.abandon.apply(state, operation);
  const order = { order: 'abandon', reason: 'a test', ifUnread: true };
  expect(state.orders).toEqual(['c0', 'c1'].map((to) => ({ to, order })));
});
