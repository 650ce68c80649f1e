/** Rollouts of one or two members, and leaders that keep coming back. */
import { describe, expect, test } from 'vitest';

import type { RaftView } from '../../core/raft/raft-view.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import { hasFailedToStart } from '../../workflows/cluster/members.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import type { TransferRound } from '../../workflows/cluster/parts/transfer.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import type { ClusterState } from '../../workflows/cluster/state.ts';
import { clusterStatus } from '../../workflows/cluster/status.ts';
import { asked, change, reports, soaks, waiting, waits } from './cluster-rows.ts';
import { cluster, edit, nowMs } from './situations.ts';

const seen = cluster().checks.group?.members ?? [];
const leader = seen[0]?.raft as RaftView;

describe('with smallGroup, the voters of the group decide [AVAIL-1]', () => {
  function verdict(
    declared: number,
    healthy: boolean[],
    { other = {}, isRollback = false, isAsked = true } = {},
  ) {
    const peers = healthy.map((is, i) => ({ raftId: `n${i + 1}`, voter: true, healthy: is }));
    const members = seen.slice(0, declared).map((one, i) => ({
      ...one,
      raft: { ...(one.raft as RaftView), members: peers },
      ...(i === 1 && other),
    }));
    const group = { members, maxLagEntries: 10, ...(isAsked && { voters: peers.length }) };
    const { refusals, warning } = stopVerdict(group, {
      member: 'n1',
      staysUp: false,
      isUnderWay: false,
      isRollback,
    });
    return refusals[0]?.kind ?? warning;
  }
  const other = { raft: null };

  test('one or two are stopped with a warning, but only on request', () => {
    expect(verdict(1, [true])).toContain('accepts no writes');
    expect(verdict(2, [true, true])).toContain('accepts no writes');
    expect(verdict(2, [true, true], { isAsked: false })).toBe('no-quorum');
  });

  test('the second waits for the first, but not to roll back', () => {
    expect(verdict(2, [true, true], { other })).toBe('unreachable');
    expect(verdict(2, [true, true], { other: { halfWay: 'copy' } })).toBe('at-risk');
    expect(verdict(2, [true, true], { other, isRollback: true })).toContain('accepts no writes');
  });

  test('a part of a larger group keeps its quorum', () => {
    expect(verdict(1, [true, true, true])).toBeNull();
    expect(verdict(1, [true, true, false])).toBe('no-quorum');
    expect(verdict(2, [true, true, true], { other, isRollback: true })).toBe('no-quorum');
  });
});

test('a failed start is undone once', () => {
  const member = reports(cluster(), 'n2', { phase: 'start', waiting: waiting('failed') });
  expect(hasFailedToStart(member)).toBe(true);
  edit(member.ordered).isBack = true;
  expect(hasFailedToStart(member)).toBe(false);
});

test('a dependent unit that stays down is no failed start', () => {
  const failure = { ...waiting('failed'), code: 'site.dependent-down' };
  expect(hasFailedToStart(reports(cluster(), 'n2', { phase: 'probe', waiting: failure }))).toBe(
    false,
  );
});

describe('a leader that comes back [AVAIL-7]', () => {
  const operation = { by: 'test', operationId: 'o' };

  /** Its last request was in an earlier term. */
  function after(
    round: Partial<TransferRound>,
    more: (state: ClusterState) => void = () => {},
  ): ClusterState {
    return cluster({}, (state) => {
      for (const name of ['n2', 'n3', ...(round.isRollback ? ['n1'] : [])])
        reports(state, name, soaks);
      if (round.isRollback) rollBack(state, null, asked);
      edit(state.checks).order = ['n1'];
      const whole = { isRollback: false, requests: 2, stepDowns: 1, term: 'earlier', ...round };
      edit(state).transfer = { atMs: nowMs - 20_000, from: 'n1', problem: null, round: whole };
      more(state);
    });
  }
  const next = (state: ClusterState) => nextAction(state, nowMs);

  test('steps down twice', () => {
    expect(next(after({ stepDowns: 0 })).do).toBe('transfer');
    expect(next(after({})).do).toBe('hold-leader');
  });

  test('is asked less and less often if nothing happens', () => {
    expect(next(after({ term: leader.term })).do).toBe('transfer');
    expect(next(after({ term: leader.term, requests: 4 }))).toMatchObject(waits('health'));
  });

  test('counts each accepted request if it reports no term', () => {
    const vault = after({ term: leader.term }, (state) =>
      change(state, 'n1', { raft: { ...leader, program: 'vault' } }),
    );
    expect(next(vault).do).toBe('hold-leader');
  });

  test('is held until a resume', () => {
    const state = after({ isHeld: true });
    expect(next(state)).toMatchObject(waits('failed', 'stepped down twice'));
    edit(state).waiting = waiting('failed');
    expect(clusterStatus(state, nowMs).actions).toContain('resume');
    clusterRequests.resume.apply(state, operation);
    expect(next(state).do).toBe('transfer');
  });

  test('is stopped for a rollback if the operator allows it', () => {
    const state = after({ isHeld: true, isRollback: true });
    expect(next(state)).toMatchObject({
      waiting: { remedy: expect.stringContaining('--allow stop-leader') },
    });
    clusterRequests.allow.apply(state, { ...operation, allow: ['stop-leader'] });
    clusterRequests.resume.apply(state, operation);
    expect(next(state)).toMatchObject({ do: 'roll-back', member: 'n1' });
  });
});
