/** What a fleet's status and notifications say about its waits. */
import { expect, test } from 'vitest';

import { ownAccount } from '../../workflows/fleet/accounts.ts';
import { attentionOf, noteStalls, notifyOfWait } from '../../workflows/fleet/attention.ts';
import { fleetStatus, waitingOf } from '../../workflows/fleet/status.ts';
import { nowMs } from './fleet-rows.ts';
import { described, oneWave, unread, waiting, type Begun, type Described } from './fleet-states.ts';

const soaking: Begun = { standing: 'soaking' };
const soaked: Begun = { standing: 'soaked' };
const deleted: Begun = { ...soaked, isDeleted: true };
const missing = { reason: 'it is not pinned', remedy: 'a remedy', sinceMs: nowMs };
const ofOne = { concurrency: { soaking: 1 } };
const atLimit = '1 cluster is soaking, which is the limit';
const skip = 'run "quorumshift fleet skip f c0"';
const replacesCanary = { ...oneWave, skipBlockedAfterSeconds: 9 };

test.each<[string, Described, [string, string, string] | null]>([
  [
    'the store lacks its configuration',
    { log: { lines: [], problem: null, missing } },
    ['failed', 'it is not pinned', 'a remedy'],
  ],
  [
    'a cluster lacks its configuration',
    { clusters: [unread] },
    ['failed', 'it is not pinned', 'a remedy'],
  ],
  [
    'the soak limit is reached, and a cluster migrates',
    { policy: { ...oneWave, ...ofOne }, clusters: [soaking, {}] },
    null,
  ],
  [
    'the soak limit is reached before the wave is complete',
    { policy: { ...oneWave, ...ofOne, finalize: 'per-wave' }, clusters: [soaked] },
    ['finalize', atLimit, 'finalize, or roll back'],
  ],
  [
    'an earlier wave fills the soak limit',
    { policy: { ...ofOne, finalize: 'per-wave' }, clusters: [soaked] },
    ['soak', atLimit, 'wait, or finalize'],
  ],
  [
    'the soak limit is reached, and clusters finalize by themselves',
    { policy: { ...oneWave, ...ofOne, finalize: 'per-cluster' }, clusters: [soaked] },
    ['soak', atLimit, 'wait, or finalize'],
  ],
  [
    'its canary was skipped [ROLL-7]',
    {
      policy: replacesCanary,
      ended: { finalized: 0, rolledBack: 0, skipped: 1 },
      clusters: [soaking],
    },
    ['soak', 'a cluster was skipped, so the others wait until one has soaked', 'wait'],
  ],
  [
    'its canary was deleted [CUT-24]',
    { policy: oneWave, hasSeenDeletion: true, clusters: [soaking] },
    ['soak', 'a cluster was deleted, so the others wait until one has soaked', 'wait'],
  ],
  [
    'its canary was deleted, and another cluster moves',
    { policy: oneWave, hasSeenDeletion: true, clusters: [soaking, {}] },
    null,
  ],
  [
    'its last clusters were deleted [ROLL-9]',
    { policy: { finalize: 'manual' }, total: 2, clusters: [deleted, deleted] },
    ['finalize', 'c0, c1 were deleted', skip],
  ],
  [
    'one cluster was deleted, and another soaks [ROLL-9]',
    { policy: { finalize: 'manual' }, total: 2, clusters: [deleted, soaking] },
    ['soak', 'c0 was deleted', skip],
  ],
  [
    'many clusters have failed',
    { clusters: Array.from({ length: 7 }, () => ({ standing: 'failed', counts: true })) },
    [
      'budget',
      '7 of 10 clusters failed, more than 0: c0, c1, c2, c3, c4 and 2 more',
      'fix the cause and resume, skip the cluster, or roll back',
    ],
  ],
])('a fleet’s status gives the expected reason to wait when %s', (_name, given, expected) => {
  const [kind, reason, remedy] = expected ?? [];
  const wait = expected && { kind, reason, remedy, sinceMs: nowMs };
  expect(waitingOf(described(given), nowMs)).toEqual(wait);
});

test('a fleet’s wait keeps its start time only while its kind stays the same', () => {
  const shown = (kind: 'paused' | 'soak'): number | undefined =>
    waitingOf(described({ stands: ['paused'], waiting: waiting(kind) }), nowMs + 1)?.sinceMs;
  expect([shown('paused'), shown('soak')]).toEqual([nowMs, nowMs + 1]);
});

test('a status offers to skip a cluster that lacks its configuration', () => {
  const { clusters } = fleetStatus(described({ clusters: [unread, { said: {} }] }), nowMs);
  expect(clusters.map(({ isBlocked }) => isBlocked)).toEqual([true, undefined]);
});

test('a wave shows no counts if its cluster ended under an earlier release', () => {
  const { waves } = fleetStatus(described({ cursor: 1 }), nowMs);
  expect(waves[0]).toEqual({ name: 'wave-1', upTo: 1, state: 'done' });
  expect(waves[1]).toMatchObject({ counts: { pending: 1 } });
});

test('a scheduled run does not report its due time as its start', () => {
  const state = described({});
  expect(ownAccount(state)).toEqual({ subject: 'fleet/f', holds: [], startedMs: nowMs });
  const scheduled = described({ request: { ...state.request, dueMs: 5 } });
  expect(ownAccount(scheduled)).toEqual({ subject: 'fleet/f', holds: [] });
});

const attention = { ...waiting('health'), next: 'quorumshift cluster status c0' };

test.each<[string, Begun, object | undefined]>([
  [
    'a deleted cluster that needs attention gets the advice to skip it [ROLL-9]',
    { ...deleted, said: { attention } },
    { ...attention, remedy: `${skip}, or a remedy` },
  ],
  [
    'a deleted cluster that reports no problem needs no attention',
    { ...deleted, said: {} },
    undefined,
  ],
  [
    'a cluster blocked by a rollout that is not known yet needs no attention',
    { standing: 'foreign', stall: { sinceMs: 0, isNotified: true } },
    undefined,
  ],
])('in a fleet’s status, %s [OPS-14]', (_name, member, expected) => {
  const state = described({ clusters: [member] });
  expect(state.clusters.map((one) => attentionOf(state, one))).toEqual([expected]);
});

test.each<[string, Described, boolean]>([
  ['failed clusters', {}, false],
  ['the store', { log: { lines: [], problem: { reason: 'it is down', sinceMs: 0 } } }, true],
  ['a missing configuration', { log: { lines: [], problem: null, missing } }, true],
  ['a cluster’s missing configuration', { clusters: [unread] }, true],
])('a fleet notifies of a wait for %s at most once [OPS-18]', (_name, given, isSent) => {
  const state = described(given);
  notifyOfWait(state, waiting('failed'));
  const text =
    'The fleet f waits: a reason (a remedy). Run "quorumshift fleet resume f --lift none".';
  expect(state.notices).toEqual(isSent ? [{ kind: 'waiting', text }] : []);
});

const blocked: Begun = { standing: 'foreign', reason: 'it is taken', stall: { sinceMs: 0 } };

test('a pause resets the timer for skipping a cluster that another rollout occupies [ROLL-7]', () => {
  const state = described({ policy: replacesCanary, clusters: [blocked], stands: ['paused'] });
  noteStalls(state, nowMs);
  expect(state.clusters[0]?.stall).toBeUndefined();
});

test.each<[Begun, number]>([
  [blocked, 0],
  [{ ...blocked, said: {} }, 1],
])(
  'a fleet notifies of a blocked cluster only if it will not skip that cluster (%#) [ROLL-7]',
  (member, count) => {
    const state = described({ policy: replacesCanary, clusters: [member] });
    noteStalls(state, nowMs);
    expect(state.notices).toHaveLength(count);
  },
);
