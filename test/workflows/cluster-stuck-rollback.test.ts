/** What a rollback waits for if it meets a failed member, and in which stage it leaves each one. */
import { describe, expect, test } from 'vitest';

import { cancelRollback, noteResume, retry } from '../../workflows/cluster/member/progress.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { retriedByResume, type ClusterState } from '../../workflows/cluster/state.ts';
import type { MemberReport } from '../../workflows/messages.ts';
import { asked, change, reports, soaks, waiting, waits } from './cluster-rows.ts';
import { memberOf, stagesOf, wait } from './cluster-states.ts';
import { cluster, edit, nowMs } from './situations.ts';

type Reports = readonly Partial<MemberReport>[];

const fails = { waiting: waiting('failed') };
const runFails = { phase: null, failed: true };
const adopted = { phase: 'ended', outcome: 'abandoned', reason: 'by hand' } as const;
const out = { ...asked, next: 'out' } as const;
const repair = 'fix it, then resume';

function ordered(state: ClusterState, name: string, agoMs: number): void {
  edit(memberOf(state, name)).back = { ...out, sentMs: nowMs - agoMs };
}

describe('n2 is to roll back while n3 is down [ROLL-6]', () => {
  const besideN3 = (sent: Reports): ClusterState =>
    cluster({}, (state) => {
      reports(state, 'n2', soaks);
      for (const one of sent) reports(state, 'n3', one);
      change(state, 'n3', { raft: null, problem: 'no answer' });
      rollBack(state, 'n2', asked);
    });
  const afterN3 = (why: string, untilMs = nowMs + 2_000) =>
    wait('failed', `n2 rolls back after n3, which has failed: ${why}`, repair, untilMs);
  const forHealth = expect.objectContaining(waits('health', 'n3: no answer'));

  test.each<[string, Reports, unknown]>([
    ['has failed in its copy', [fails], afterN3('why')],
    ['was abandoned there', [{ outcome: 'abandoned' }], afterN3('its migration is abandoned')],
    ['has lost its run after a step', [{}, runFails], afterN3('its migration failed')],
    ['has lost its run before any step', [runFails], forHealth],
    ['runs again, and has not read its record', [{}, { ...fails, phase: null }], forHealth],
    ['has failed in its soak', [{ ...fails, phase: 'soak' }], forHealth],
    ['rolls back by itself', [{ rollingBack: true }], forHealth],
  ])('n2’s rollback waits for a repair or health if n3 %s', (_how, sent, expected) => {
    expect(nextAction(besideN3(sent), nowMs)).toEqual(expected);
  });

  test('a rollback that waits for the group’s lock names the failed member that holds it', () => {
    const state = besideN3([fails]);
    ordered(state, 'n2', 0);
    reports(state, 'n2', { phase: 'soak', waiting: { ...fails.waiting, kind: 'lease' } });
    expect(nextAction(state, nowMs)).toEqual(afterN3('why', Infinity));
  });

  test('a resume restarts a member’s lost migration only if that blocks another member’s rollback', () => {
    const retried = (sent: Reports) =>
      retriedByResume(besideN3(sent)).map((one) => one.spec.member);
    expect([retried([{}, runFails]), retried([runFails])]).toEqual([['n3'], []]);
  });
});

describe('a member that was ordered to roll back', () => {
  const stuck = wait('failed', 'n2 cannot roll back: why', repair);
  const goes = (untilMs = Infinity) =>
    wait('member', 'n2 is rolling back', 'see the member’s own status', untilMs);

  test.each([
    ['has 15 s to begin', false, 14_999, goes(nowMs + 1)],
    ['is stuck if it has not begun by then', false, 15_000, stuck],
    ['is not stuck if it has begun', true, 15_000, goes()],
  ])('a failed member that must roll back %s', (_what, rollingBack, agoMs, expected) => {
    const state = cluster();
    noteResume(reports(state, 'n2', { ...fails, rollingBack }));
    ordered(state, 'n2', agoMs);
    expect(nextAction(state, nowMs)).toEqual(expected);
  });

  test('a rollback order that had no effect for 15 s is sent again, even out of turn', () => {
    const state = cluster();
    for (const name of ['n2', 'n3']) reports(state, name, soaks);
    ordered(state, 'n3', 0);
    ordered(state, 'n2', 15_000);
    expect(nextAction(state, nowMs)).toEqual({ do: 'roll-back', member: 'n2', back: out });
  });

  test('a member whose migration an operator ends by hand during a rollback is skipped, not failed', () => {
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    ordered(state, 'n2', 0);
    const { stage, reason, movedAs } = reports(state, 'n2', adopted);
    expect([stage, reason, movedAs]).toEqual(['skipped', 'by hand', null]);
  });
});

describe('the decision to roll back [CUT-5]', () => {
  test.each<[string, Reports, string, number | null]>([
    ['soaks', [soaks], 'soaking', 1],
    ['is starting', [{ phase: 'start' }], 'moving', null],
    ['has lost its run', [{}, runFails], 'failed', null],
    ['has not reported to this run', [], 'failed', null],
    [
      'has rolled back after all',
      [{ phase: 'ended', outcome: 'rolled-back' }],
      'rolled-back',
      null,
    ],
  ])('a cancelled rollback can be repeated for a member that %s', (_how, sent, stage, movedAs) => {
    const state = cluster();
    const member = Object.assign(memberOf(state, 'n2'), { migrationId: 'r-s1' });
    cancelRollback(member);
    for (const one of sent) reports(state, 'n2', one);
    rollBack(state, 'n2', asked);
    expect(member).toMatchObject({ stage, movedAs, turn: { is: 'forward' }, back: out });
  });

  test('a member that is rolled back before it began keeps attempt number 1 when it is retried', () => {
    const state = cluster({}, (one) => rollBack(one, 'n2', asked));
    expect(stagesOf(state)).toBe('pending rolled-back pending');
    retry(memberOf(state, 'n2'));
    expect(memberOf(state, 'n2')).toMatchObject({ stage: 'pending', attempt: 1, back: null });
  });

  test('a cluster’s rollback skips a member that was repaired by hand', () => {
    const state = cluster({}, (one) => reports(one, 'n2', adopted));
    expect(stagesOf(state)).toBe('pending failed pending');
    rollBack(state, null, asked);
    expect(stagesOf(state)).toBe('skipped skipped skipped');
    expect(nextAction(state, nowMs)).toEqual({ do: 'end', outcome: 'rolled-back' });
  });

  test('a rollback of one member does not narrow an earlier rollback of all members', () => {
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    const later = { by: 'ada', reason: 'n2 first' };
    rollBack(state, null, asked);
    rollBack(state, 'n2', later);
    expect(state.stages.direction).toEqual({ is: 'all-back', decision: later });
  });

  test.each<[string, (state: ClusterState) => void, object]>([
    ['the member, if that began by itself', () => {}, { by: 'quorumshift', reason: 'its own' }],
    ['the requester, if the rollout ordered it', (state) => ordered(state, 'n2', 0), asked],
  ])('a rollback in progress is attributed to %s', (_whom, more, decision) => {
    const state = cluster({}, (one) =>
      reports(one, 'n2', { rollingBack: true, reason: 'its own' }),
    );
    more(state);
    rollBack(state, 'n2', asked);
    expect(memberOf(state, 'n2').back).toEqual({ ...out, ...decision, sentMs: null });
  });

  test('a rollback request cancels an earlier request to retry the member', () => {
    const state = cluster({}, (one) => retry(reports(one, 'n2', { rollingBack: true })));
    rollBack(state, 'n2', asked);
    expect(reports(state, 'n2', { phase: 'ended', outcome: 'rolled-back' }).stage).toBe(
      'rolled-back',
    );
  });
});
