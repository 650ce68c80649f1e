import { expect, test } from 'vitest';

import { watchedFleet } from '../../cli/watch/watched-fleet.ts';
import { mostUrgent } from '../../client/health/check-cluster.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
import { lastingMs } from '../../core/view/waits.ts';
import { attentionOf, needBehindWait } from '../../workflows/cluster/attention.ts';
import { receiveDetails } from '../../workflows/cluster/results.ts';
import { noteStalls } from '../../workflows/fleet/attention.ts';
import { nextAction } from '../../workflows/fleet/next-action.ts';
import { fleetRequests } from '../../workflows/fleet/requests.ts';
import { receiveReport } from '../../workflows/fleet/results.ts';
import { fleetStatus } from '../../workflows/fleet/status.ts';
import { begin, fleet, nowMs, report } from './fleet-rows.ts';
import { continuation, continuedFrom } from './fleet-states.ts';
import { cluster, edit, report as memberReport } from './situations.ts';
import { stand } from './standing.ts';

test('a paused cluster shows in its fleet’s headline and is notified once, even across continue-as-new [OPS-14]', () => {
  let state = fleet({}, (one) => begin(one, 'soaking'));
  receiveReport(state, report(0, { stage: 'soaking', paused: true }), nowMs);
  for (const [n, notices] of [0, 1, 1].entries()) {
    noteStalls(state, nowMs + n * lastingMs);
    state = continuedFrom(continuation(state));
    expect(state.notices).toHaveLength(notices);
    expect(fleetView({ run: 'running', status: fleetStatus(state, nowMs) })).toMatchObject({
      headline: { state: 'waiting-paused', text: '1 cluster needs attention' },
      next: 'quorumshift fleet resume f --lift none',
    });
  }
});

test('a paused fleet notifies once for all its clusters [OPS-14]', () => {
  const state = fleet({}, (one) => begin(one, 'soaking', 'soaking'));
  stand(state, 'paused');
  for (const n of [0, 1])
    receiveReport(state, report(n, { stage: 'soaking', paused: true }), nowMs);
  for (const n of [0, 1, 2]) noteStalls(state, nowMs + n * lastingMs);
  expect(state.notices).toHaveLength(1);
});

test.each([{ deadlineSeconds: 9 }, { skipBlockedAfterSeconds: 9 }])(
  'a cluster that another rollout occupies is skipped under the policy %o [ROLL-7]',
  (policy) => {
    const state = fleet(policy, (one) => {
      for (const member of begin(one, 'foreign')) member.reason = 'another rollout has it';
    });
    noteStalls(state, nowMs);
    expect(nextAction(state, nowMs)).toEqual({ do: 'wait', untilMs: nowMs + 9_000 });
    expect(nextAction(state, nowMs + 9_000)).toEqual({ do: 'give-up', clusters: ['c0'] });
    // The fleet's lost workflow may have touched the cluster.
    state.opening = { is: 'adopted', settledMs: 0, lostFrom: null };
    expect(nextAction(state, nowMs + 9_000).do).toBe('wait');
  },
);

test('a fleet’s status shows a member’s alarm instead of saying that the sources are kept [DUAL-8]', () => {
  const latest = memberReport('n1', { seq: 2, phase: 'soak' });
  const waiting = { kind: 'finalize', reason: 'all are kept', remedy: '', sinceMs: nowMs } as const;
  const own = cluster({}, (one) => {
    Object.assign(one.members[0] ?? {}, { stage: 'soaking', migrationId: 'r-s1', report: latest });
    edit(one.fleet).coordinator = 'fleet/f';
    edit(one).waiting = waiting;
  });
  receiveDetails(own, { ...latest, alarms: ['rollback target lost'] });
  receiveDetails(own, { ...latest, seq: 1 });
  // The migration has already sent the notification.
  expect(needBehindWait(own)).toBeNull();
  const state = fleet({}, (one) => begin(one, 'soaked'));
  receiveReport(state, report(0, { stage: 'soaking', waiting, ...attentionOf(own) }), nowMs);
  expect(fleetView({ run: 'running', status: fleetStatus(state, nowMs) })).toMatchObject({
    headline: { text: '1 cluster needs attention' },
    waiting: { reason: 'c0: alarm on n1: rollback target lost' },
    next: 'quorumshift status kv/n1',
  });
  receiveDetails(own, latest);
  expect(attentionOf(own)).toEqual({});
});

test.each([
  ['continues while more clusters will begin', null, false],
  ['ends once the deadline has passed', 1, true],
])('at the soak limit, a watch of the fleet %s', (_, deadlineSeconds, isOver) => {
  const policy = { finalize: 'manual', concurrency: { soaking: 1 }, deadlineSeconds };
  const state = fleet(policy, (one) => begin(one, 'soaked'));
  edit(state.waves).approved = 9;
  const status = fleetStatus(state, nowMs + 1000);
  expect(status.waiting?.kind).toBe('finalize');
  const run = { fleet: 'f', rolloutId: 'r', startedAt: '', closedAt: null, failure: null };
  const seen = watchedFleet({ ...run, run: 'running', status });
  expect([seen.awaitsComplete, seen.hasReached('finalize')]).toEqual([isOver, isOver]);
});

test('in a cluster’s health, a failure takes precedence over a wait [OPS-12]', () => {
  const failed = { reason: 'abandoned', command: 'quorumshift fleet status f' };
  const waits = { reason: 'soaked', command: 'quorumshift status kv/n1', isWaiting: true };
  expect([mostUrgent(waits, failed), mostUrgent(waits, null)]).toEqual([failed, waits]);
});

test('a failed cluster needs attention until it is retried [OPS-14]', () => {
  const state = fleet({}, (one) => begin(one, 'under-way'));
  receiveReport(state, report(0, { stage: 'failed', reason: 'n1 failed' }), nowMs);
  const needs = () => fleetStatus(state, nowMs).clusters[0]?.attention;
  expect(needs()).toMatchObject({
    reason: 'n1 failed',
    next: 'quorumshift fleet resume f --lift none',
  });
  fleetRequests.resume.apply(state, { by: 'test', operationId: '1' });
  expect(needs()).toBeUndefined();
});

test.each([
  ['failed', 'failed to roll back: c0, c1'],
  ['under-way', undefined],
] as const)('if one rollback failed and another is %s, the wait is %j', (other, reason) => {
  const state = fleet({}, (one) => {
    stand(one, 'rolled-back');
    for (const member of begin(one, 'failed', other)) member.rollingBack = true;
  });
  expect(fleetStatus(state, nowMs).waiting?.reason).toBe(reason);
});

test.each([
  [false, undefined],
  [true, 'failed'],
])(
  'in a fleet’s rollback, a failed cluster needs attention only once it has had its turn (%s)',
  (rollingBack, kind) => {
    const state = fleet({}, (one) => {
      stand(one, 'rolled-back');
      for (const member of begin(one, 'failed')) member.rollingBack = rollingBack;
    });
    expect(fleetStatus(state, nowMs).clusters[0]?.attention?.kind).toBe(kind);
  },
);

test('a fleet that has rolled its first wave back still shows that wave', () => {
  const state = fleet({ waves: [{ clusters: 1 }, { clusters: '100%' }] }, (one) => {
    begin(one, 'ended');
    edit(one.waves).reached = 0;
    stand(one, 'rolled-back');
  });
  expect(fleetStatus(state, nowMs).wave).toBe(0);
});
