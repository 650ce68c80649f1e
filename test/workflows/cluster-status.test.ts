/** What a rollout reports about itself to a program that steers it, and to an operator. */
import { describe, expect, test } from 'vitest';

import { clusterAccounts } from '../../workflows/cluster/accounts.ts';
import { attentionOf } from '../../workflows/cluster/attention.ts';
import { requestLine } from '../../workflows/cluster/audit-lines.ts';
import { departureAdvice, isGroupDeleted } from '../../workflows/cluster/departure-advice.ts';
import { becomeUnneeded } from '../../workflows/cluster/member/progress.ts';
import { becomeRecording } from '../../workflows/cluster/parts/stages.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { ClusterState, movedCount, stageOf } from '../../workflows/cluster/state.ts';
import { clusterStanding, clusterStatus, waitingOf } from '../../workflows/cluster/status.ts';
import { asked, reports, soaks, waiting } from './cluster-rows.ts';
import {
  allSoak,
  finalized,
  memberOf,
  operation,
  refusal,
  shows,
  type Setup,
} from './cluster-states.ts';
import { cluster, edit, names, nowMs } from './situations.ts';

function found(state: ClusterState, members: readonly string[], more: object = {}): void {
  edit(state.departed).search = { sinceMs: nowMs, members, ...more };
}

test('a rollout keeps its fleet slot while its last member soaks but must be migrated again', () => {
  const state = cluster({}, allSoak);
  expect(stageOf(state, nowMs)).toBe('soaking');
  edit(memberOf(state, 'n3')).back = { ...asked, next: 'again', sentMs: nowMs };
  expect(stageOf(state, nowMs)).toBe('moving');
});

describe('the standing', () => {
  const usual = { isRollingBack: false, mayFinalize: false, undecided: [], retried: [] };
  const held: Setup = (state) => {
    const round = { isRollback: false, requests: 2, stepDowns: 1, term: '3', isHeld: true };
    edit(state).transfer = { atMs: nowMs, from: 'n1', problem: null, round };
  };

  test.each<[string, Setup, object]>([
    ['a failure', () => {}, {}],
    [
      'a pause ahead of a leader that keeps returning',
      (state) => [held(state), shows(state, 'paused')],
      { waitsFor: 'paused' },
    ],
    ['a leader that keeps coming back', held, { waitsFor: 'step-downs' }],
    [
      'a rollback that has failed after repeated step-downs',
      (state) => [held(state), reports(state, 'n2'), rollBack(state, null, asked)],
      { isRollingBack: true },
    ],
    [
      'no wait while a request is being stored',
      (state) => {
        const entry = requestLine(state, { name: 'resume', given: operation });
        edit(state.log).lines = [{ entry }];
      },
      { waitsFor: null },
    ],
    ['a member to finalize', (state) => reports(state, 'n2', soaks), { mayFinalize: true }],
    [
      'no member to finalize once a finalize was requested',
      (state) => (edit(reports(state, 'n2', soaks).ordered).final = { by: 'ada', sentMs: null }),
      {},
    ],
    [
      'a refused finalize',
      (state) => (edit(state.finalizing).refusal = refusal),
      { refusedMs: nowMs },
    ],
    [
      'no refused finalize if that is retried automatically',
      (state) => (edit(state.finalizing).refusal = { ...refusal, repeatsFor: 'ada' }),
      {},
    ],
  ])('a rollout’s summary for programs shows %s', (_what, setup, more) => {
    const state = cluster({}, (one) => shows(one, 'failed'));
    setup(state);
    expect(clusterStanding(state, true)).toEqual({ ...usual, waitsFor: 'failed', ...more });
    expect(clusterStanding(state, false).waitsFor).toBeNull();
  });
});

describe('the status', () => {
  const missing = { reason: 'The configuration is lost', remedy: 'Restore it.', sinceMs: 1 };

  test('the status of a rollout that has not read its configuration fails with the cause', () => {
    const rollout = { kind: 'snapshot', snapshot: 'digest', cluster: 'kv' } as const;
    const state = new ClusterState({ rollout, coordinator: null }, nowMs);
    expect(() => clusterStatus(state, nowMs)).toThrow('has not been read yet');
    edit(state.log).missing = missing;
    expect(() => clusterStatus(state, nowMs)).toThrow('The configuration is lost. Restore it.');
    expect(waitingOf(state)).toEqual({ kind: 'host-unreachable', ...missing });
    edit(state.log).problem = { reason: 'it is down', sinceMs: 2 };
    expect(waitingOf(state)?.reason).toBe('waiting for the control plane’s store: it is down');
  });

  test('after a rollback request, the status no longer waits for the soak, but still shows a departed member', () => {
    const state = cluster({}, allSoak);
    shows(state, 'soak');
    rollBack(state, null, asked);
    expect(clusterStatus(state, nowMs).waiting).toBeNull();
    found(state, ['n2']);
    expect(clusterStatus(state, nowMs).waiting?.reason).toBe('n2 has left the Raft configuration');
  });

  test('the status stops showing a refused finalize once the rollout’s outcome is decided', () => {
    const state = cluster({}, (one) => (edit(one.finalizing).refusal = refusal));
    expect(clusterStatus(state, nowMs).finalizeRefusal?.reason).toBe(refusal.reason);
    becomeRecording(state, null);
    expect(clusterStatus(state, nowMs)).not.toHaveProperty('finalizeRefusal');
  });

  test('a member already on its target counts as moved, but not one with too little to reclaim', () => {
    const state = cluster();
    becomeUnneeded(memberOf(state, 'n2'), null);
    becomeUnneeded(memberOf(state, 'n3'), 'too little is reclaimable');
    expect(movedCount(state)).toBe(1);
  });

  test('the status shows a member’s alarm during the soak, but an approval takes precedence [DUAL-8]', () => {
    const state = cluster({}, (one) => (edit(reports(one, 'n2', soaks).details).alarms = ['a']));
    expect(attentionOf(state)).toEqual({});
    shows(state, 'soak');
    expect(attentionOf(state).attention?.reason).toBe('alarm on n2: a');
    shows(state, 'approval');
    expect(attentionOf(state).attention?.reason).toBe('why');
  });

  test('a departed member needs no attention until the rollout has begun to wait', () => {
    expect(attentionOf(cluster({}, (one) => found(one, ['n2'])))).toEqual({});
  });

  test('the status asks for a query of an unreachable machine only if its member has not reported [OPS-16]', () => {
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    const away = ['n2', 'n3'].map((host) => ({ host, reason: '' }));
    edit(state.stages).lifecycle = { is: 'finding', hasAsked: false, away };
    edit(state).storing = { stage: 'read', version: 1, firstStartedMs: nowMs - 1 };
    expect(clusterAccounts(state).slice(1)).toEqual([{ subject: 'replica/kv/n3', ask: 'n3' }]);
  });

  test('during a rollback, the status marks a member as failed only if its migration still runs', () => {
    const state = cluster({}, (one) => reports(one, 'n1', soaks));
    reports(state, 'n2', { waiting: waiting('failed') });
    reports(state, 'n3', { phase: 'ended', outcome: 'rolled-back' });
    rollBack(state, 'n1', asked);
    expect(clusterAccounts(state).slice(1)).toEqual([
      { subject: 'replica/kv/n2', holds: [], hasFailed: true },
    ]);
  });
});

describe('the advice on members that are gone [ROLL-9]', () => {
  test.each([
    [['n2'], [], 'n2 was deleted', false],
    [['n2', 'n3'], [], 'n2, n3 were deleted', false],
    [['n2', 'n3'], ['n1'], 'n2, n3 were deleted', true],
    [names, [], 'the group was deleted', true],
  ])('the advice names the deleted %j (finalized: %j)', (deleted, ended, reason, isWhole) => {
    const state = cluster({}, allSoak);
    for (const name of ended) reports(state, name, finalized);
    found(state, deleted, { deleted });
    const next = `quorumshift cluster skip kv ${deleted[0]} --departed`;
    const remedy = `give up every deleted member with "${next}", then delete the remaining copies with "quorumshift replica delete kv/<member> --reason unused" on their machines`;
    expect(departureAdvice(state)).toEqual({ kind: 'failed', reason, remedy, next });
    expect(isGroupDeleted(state)).toBe(isWhole);
  });

  test.each([
    [soaks, 'wait, because skipReplacedAfterSeconds gives n2 up'],
    [{ waiting: waiting('failed') }, 'check whether the group’s new server has replaced n2.'],
  ])('the advice promises an automatic skip only for a soaking member', (sent, start) => {
    const state = cluster({ skipReplacedAfterSeconds: 60 }, (one) => reports(one, 'n2', sent));
    found(state, ['n2'], { hasNewServer: true });
    expect(departureAdvice(state)?.remedy.slice(0, start.length)).toBe(start);
  });
});
