import { describe, expect, test } from 'vitest';

import { continueMember } from '../../workflows/cluster/member/progress.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { stageOf, type ClusterState } from '../../workflows/cluster/state.ts';
import { asked, change, reports, soaks, waiting, waits, type Row } from './cluster-rows.ts';
import { cluster, edit, nowMs, raft } from './situations.ts';

/** n2 failed a minute ago, and was ordered to roll back `agoMs` ago. */
function toldToGoBack(state: ClusterState, agoMs: number): void {
  const failed = { ...waiting('failed'), sinceMs: nowMs - 60_000 };
  edit(reports(state, 'n2', { waiting: failed })).back = {
    ...asked,
    next: 'out',
    sentMs: nowMs - agoMs,
  };
}

const operation = { by: 'test', operationId: 'o1' };

/** n2 and n3 soaked and were ordered to roll back. n3 began, and an operator cancelled that. */
function cancelled(state: ClusterState): void {
  for (const name of ['n2', 'n3']) reports(state, name, soaks);
  rollBack(state, null, asked);
  const rollsBack = reports(state, 'n3', { phase: 'rollback-stop', rollingBack: true });
  edit(rollsBack).back = { ...asked, next: 'out', sentMs: nowMs - 60_000 };
  reports(state, 'n3', { phase: 'start' });
  reports(state, 'n3', soaks);
}

const goingBack: readonly Row[] = [
  [
    'a failed member gets time to begin its rollback',
    {},
    (one) => toldToGoBack(one, 0),
    waits('member'),
  ],
  [
    'a failed member that has not begun its rollback after 15 s needs an operator',
    {},
    (one) => toldToGoBack(one, 15_000),
    waits('failed', 'cannot roll back'),
  ],
  [
    'a step that fails during a member’s rollback needs an operator',
    {},
    (one) => {
      toldToGoBack(one, 100);
      reports(one, 'n2', { rollingBack: true, waiting: waiting('failed') });
    },
    waits('failed', 'n2 cannot roll back: why'),
  ],
  [
    'a member’s rollback that is only slow needs no operator',
    {},
    (one) => {
      toldToGoBack(one, 50_000);
      reports(one, 'n2', { rollingBack: true });
    },
    waits('member', 'n2 is rolling back'),
  ],
  [
    'a cluster’s rollback begins with the member that was migrated last [CUT-5]',
    {},
    (one) => {
      for (const name of ['n2', 'n3']) reports(one, name, soaks);
      rollBack(one, null, asked);
    },
    { do: 'roll-back', member: 'n3', back: expect.objectContaining(asked) },
  ],
  [
    'a member in progress is rolled back before a member that is serving',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      reports(one, 'n3');
      rollBack(one, 'n2', asked);
    },
    { do: 'roll-back', member: 'n3', back: expect.objectContaining({ next: 'again' }) },
  ],
  [
    'a serving member is rolled back only while the other members are healthy [I14]',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      change(one, 'n3', { raft: null, problem: 'no answer' });
      rollBack(one, 'n2', asked);
    },
    waits('health', 'n3: no answer'),
  ],
  [
    'a member’s own bad health does not delay its rollback',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      change(one, 'n2', { raft: { ...raft('n2'), role: 'candidate' } });
      rollBack(one, 'n2', asked);
    },
    { do: 'roll-back', member: 'n2', back: expect.objectContaining(asked) },
  ],
  [
    'a rollback that an operator has cancelled stops the rollout, whatever its policy',
    { onFailure: 'rollback-cluster' },
    cancelled,
    waits('stopped', 'n3: its rollback was cancelled'),
  ],
  [
    'a cancelled rollback that is requested again waits for a healthy group',
    {},
    (one) => {
      cancelled(one);
      change(one, 'n1', { raft: null, problem: 'no answer' });
      rollBack(one, null, asked);
    },
    waits('health', 'n1: no answer'),
  ],
  [
    'a pause after a rollback request keeps the next member from rolling back',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      rollBack(one, null, asked);
      clusterRequests.pause.apply(one, operation);
    },
    waits('paused'),
  ],
  [
    'a pause from before a rollback request does not delay that rollback',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      clusterRequests.pause.apply(one, operation);
      rollBack(one, null, { ...asked, passes: one.decisions.map(({ id }) => id) });
    },
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'a rollback before any member has begun ends the rollout as rolled back',
    {},
    (one) => rollBack(one, null, asked),
    { do: 'end', outcome: 'rolled-back' },
  ],
];

describe('the rollback of a cluster', () => {
  test.each(goingBack)('%s', (_situation, policy, more, expected) => {
    expect(nextAction(cluster(policy, more), nowMs)).toEqual(expect.objectContaining(expected));
  });

  test('a cluster keeps its fleet slot while a member that will be retried rolls back by itself', () => {
    const state = cluster({}, (one) => continueMember(reports(one, 'n2', { rollingBack: true })));
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', { rollingBack: true, waiting: waiting('failed') });
    expect(stageOf(state, nowMs)).toBe('failed');
  });

  test('after a failed rollback is resumed, the cluster keeps its fleet slot until the member fails again', () => {
    const failed = { rollingBack: true, waiting: waiting('failed') };
    const state = cluster({}, (one) => reports(one, 'n2', failed));
    clusterRequests.resume.apply(state, operation);
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', failed);
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', { ...failed, waiting: { ...failed.waiting, sinceMs: nowMs + 1 } });
    expect(stageOf(state, nowMs)).toBe('failed');
  });

  test('after its last member has rolled back, a cluster reports "rolling-back" and not "failed"', () => {
    const state = cluster({}, (one) => {
      reports(one, 'n2', soaks);
      rollBack(one, null, asked);
      reports(one, 'n2', { outcome: 'rolled-back' });
    });
    expect(stageOf(state, nowMs)).toBe('rolling-back');
  });
});
