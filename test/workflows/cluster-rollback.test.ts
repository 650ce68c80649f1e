import { describe, expect, test } from 'vitest';

import { continueMember } from '../../workflows/cluster/member/progress.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { stageOf, type ClusterState } from '../../workflows/cluster/state.ts';
import { asked, change, reports, soaks, waiting, waits, type Row } from './cluster-rows.ts';
import { cluster, edit, nowMs, raft } from './situations.ts';

/** n2 has failed a minute ago, and was told to go back so long ago. */
function toldToGoBack(state: ClusterState, agoMs: number): void {
  const failed = { ...waiting('failed'), sinceMs: nowMs - 60_000 };
  edit(reports(state, 'n2', { waiting: failed })).back = {
    ...asked,
    next: 'out',
    sentMs: nowMs - agoMs,
  };
}

const operation = { by: 'test', operationId: 'o1' };

/** n2 and n3 soaked and were to go back. n3 began to, and an operator has cancelled that. */
function cancelled(state: ClusterState): void {
  for (const name of ['n2', 'n3']) reports(state, name, soaks);
  rollBack(state, null, asked);
  const rollsBack = reports(state, 'n3', { phase: 'rollback-stop', rollingBack: true });
  edit(rollsBack).back = { ...asked, next: 'out', sentMs: nowMs - 60_000 };
  reports(state, 'n3', { phase: 'start' });
  reports(state, 'n3', soaks);
}

const goingBack: readonly Row[] = [
  ['one that had failed gets time to answer', {}, (one) => toldToGoBack(one, 0), waits('member')],
  ['but not for ever', {}, (one) => toldToGoBack(one, 15_000), waits('failed', 'cannot roll back')],
  [
    'a step that fails on the way back needs an operator',
    {},
    (one) => {
      toldToGoBack(one, 100);
      reports(one, 'n2', { rollingBack: true, waiting: waiting('failed') });
    },
    waits('failed', 'n2 cannot roll back: why'),
  ],
  [
    'one that only takes long does not',
    {},
    (one) => {
      toldToGoBack(one, 50_000);
      reports(one, 'n2', { rollingBack: true });
    },
    waits('member', 'n2 is rolling back'),
  ],
  [
    'all go back, the newest first [CUT-5]',
    {},
    (one) => {
      for (const name of ['n2', 'n3']) reports(one, name, soaks);
      rollBack(one, null, asked);
    },
    { do: 'roll-back', member: 'n3', back: expect.objectContaining(asked) },
  ],
  [
    'whoever is under way before one that serves',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      reports(one, 'n3');
      rollBack(one, 'n2', asked);
    },
    { do: 'roll-back', member: 'n3', back: expect.objectContaining({ next: 'again' }) },
  ],
  [
    'one that serves leaves only a sound group [I14]',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      change(one, 'n3', { raft: null, problem: 'no answer' });
      rollBack(one, 'n2', asked);
    },
    waits('health', 'n3: no answer'),
  ],
  [
    'but what is wrong with itself keeps it from nothing',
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
    'ordered again, it waits for a sound group',
    {},
    (one) => {
      cancelled(one);
      change(one, 'n1', { raft: null, problem: 'no answer' });
      rollBack(one, null, asked);
    },
    waits('health', 'n1: no answer'),
  ],
  [
    'a later pause holds the next member',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      rollBack(one, null, asked);
      clusterRequests.pause.apply(one, operation);
    },
    waits('paused'),
  ],
  [
    'an earlier pause does not',
    {},
    (one) => {
      reports(one, 'n2', soaks);
      clusterRequests.pause.apply(one, operation);
      rollBack(one, null, { ...asked, passes: one.decisions.map(({ id }) => id) });
    },
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'before any has begun there is nothing to undo',
    {},
    (one) => rollBack(one, null, asked),
    { do: 'end', outcome: 'rolled-back' },
  ],
];

describe('a rollout of a cluster that goes back', () => {
  test.each(goingBack)('%s', (_situation, policy, more, expected) => {
    expect(nextAction(cluster(policy, more), nowMs)).toEqual(expect.objectContaining(expected));
  });

  test('keeps its slot while a member that is to be tried again goes back by itself', () => {
    const state = cluster({}, (one) => continueMember(reports(one, 'n2', { rollingBack: true })));
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', { rollingBack: true, waiting: waiting('failed') });
    expect(stageOf(state, nowMs)).toBe('failed');
  });

  test('keeps its slot when a member that failed in its rollback is resumed, until it fails anew', () => {
    const failed = { rollingBack: true, waiting: waiting('failed') };
    const state = cluster({}, (one) => reports(one, 'n2', failed));
    clusterRequests.resume.apply(state, operation);
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', failed);
    expect(stageOf(state, nowMs)).toBe('moving');
    reports(state, 'n2', { ...failed, waiting: { ...failed.waiting, sinceMs: nowMs + 1 } });
    expect(stageOf(state, nowMs)).toBe('failed');
  });

  test('does not count as failed between its last member and its end', () => {
    const state = cluster({}, (one) => {
      reports(one, 'n2', soaks);
      rollBack(one, null, asked);
      reports(one, 'n2', { outcome: 'rolled-back' });
    });
    expect(stageOf(state, nowMs)).toBe('rolling-back');
  });
});
