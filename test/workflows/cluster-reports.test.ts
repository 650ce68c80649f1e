/** What a rollout takes from its members' reports, and which reports it ignores. */
import { describe, expect, test } from 'vitest';

import { hasFailedToStart } from '../../workflows/cluster/members.ts';
import { sendOrder } from '../../workflows/cluster/orders.ts';
import {
  receiveCancel,
  receiveDetails,
  receiveMark,
  receiveOutage,
  receivePause,
  receiveReport,
  receiveRescue,
  receiveRestart,
} from '../../workflows/cluster/results.ts';
import type { ClusterState } from '../../workflows/cluster/state.ts';
import type { MemberReport } from '../../workflows/messages.ts';
import { asked, reports, soaks, waiting } from './cluster-rows.ts';
import { finding, memberOf, type Setup } from './cluster-states.ts';
import { cluster, edit, nowMs, report } from './situations.ts';

const fails = { waiting: waiting('failed') };
const moves: Setup = (state) => reports(state, 'n2', { seq: 5 });
const outage = { sinceMs: nowMs, isOverdue: false, repeatsStart: false };

function isIgnored(state: ClusterState, receive: Setup): boolean {
  const before = JSON.stringify(state);
  receive(state);
  return JSON.stringify(state) === before;
}

describe('a report', () => {
  test.each<[Partial<MemberReport>, string, string | null]>([
    [{ phase: 'soak-validate' }, 'soaking', null],
    [{ outcome: 'superseded' }, 'failed', 'its migration is superseded'],
  ])('of %j makes its member %s', (sent, stage, reason) => {
    expect(reports(cluster(), 'n2', sent)).toMatchObject({ stage, reason });
  });

  test('of a start counts as a failed one only if the member waits for a repair', () => {
    const sent = [fails, { waiting: waiting('approval') }, {}];
    const members = sent.map((one) => reports(cluster(), 'n2', { ...one, phase: 'start' }));
    expect(members.map(hasFailedToStart)).toEqual([true, false, false]);
  });

  test('of a member that was removed changes nothing', () => {
    expect(isIgnored(cluster(), (state) => receiveReport(state, report('n9'), nowMs))).toBe(true);
  });

  test.each([
    ['storage', 'r-b1', 'r-b1'],
    ['binary', 'r-s1', null],
  ] as const)(
    'for a member in its %s step, from the migration %s, is adopted as %s',
    (step, from, adopted) => {
      const state = cluster({ shape: 'staged' });
      edit(memberOf(state, 'n2')).step = step;
      receiveReport(state, report('n2', { migrationId: from }), nowMs);
      expect(memberOf(state, 'n2').migrationId).toBe(adopted);
    },
  );

  test('of a restarted run voids its permission', () => {
    const state = cluster({}, moves);
    const granted = { digest: '', atMs: nowMs };
    edit(memberOf(state, 'n2').ordered).granted = granted;
    expect(reports(state, 'n2', { phase: null }).ordered.granted).toBeNull();
  });

  test('does not bring back a failure that was resumed, and shows that a record exists', () => {
    const state = cluster();
    sendOrder(state, reports(state, 'n2', fails), { order: 'resume', by: 'test' });
    expect(memberOf(state, 'n2').report?.waiting).toBeNull();
    const member = reports(state, 'n2', fails);
    expect([member.report?.waiting, member.record.namesMigration]).toEqual([null, 'yes']);
  });
});

describe('the details of a report', () => {
  type Receive = (state: ClusterState, sent: MemberReport) => void;
  const reverted = { waiting: { ...fails.waiting, code: 'record.reverted' } } as const;

  test.each<[string, Receive, object]>([
    ['an outage', (state, sent) => receiveOutage(state, sent, outage), { details: { outage } }],
    [
      'a revert',
      (state, sent) => receiveMark(state, { ...sent, ...reverted }, {}),
      { record: { wasReverted: true } },
    ],
    [
      'all together',
      (state, sent) => receiveDetails(state, { ...sent, outage, alarms: ['a'] }),
      { details: { outage, alarms: ['a'] } },
    ],
  ])('count only from the newest one of the member’s migration: %s', (_what, receive, noted) => {
    const state = cluster({}, moves);
    for (const other of [{ seq: 4 }, { seq: 5, migrationId: 'by-hand' }])
      expect(isIgnored(state, () => receive(state, report('n2', other)))).toBe(true);
    receive(state, report('n2', { seq: 5 }));
    expect(memberOf(state, 'n2')).toMatchObject(noted);
  });

  test('name a pause during a step only in the newest one', () => {
    const state = cluster({}, moves);
    const sent = { ...report('n2', { seq: 5 }), isPausedInStep: true } as const;
    receivePause(state, { ...sent, seq: 4 });
    expect(memberOf(state, 'n2').details.pausedSeq).toBeUndefined();
    receiveDetails(state, sent);
    expect(memberOf(state, 'n2').details.pausedSeq).toBe(5);
  });
});

test.each([
  ['keeps a failed member failed', fails, 'failed'],
  ['does not fail a member that was resumed', {}, 'soaking'],
])('a repeated start %s [AVAIL-3]', (_what, before, stage) => {
  const state = cluster({}, (one) => reports(one, 'n2', { ...before, seq: 1 }));
  receiveRestart(state, report('n2', { seq: 2 }));
  expect(reports(state, 'n2', { ...soaks, seq: 2 }).stage).toBe(stage);
});

test.each<[Partial<MemberReport>, string, number]>([
  [{}, 'failed', 7],
  [{ rollingBack: true }, 'moving', 7],
  [{ outcome: 'rolled-back' }, 'moving', 7],
  [{ migrationId: 'by-hand' }, 'moving', 0],
])('a cancel that comes with %j leaves a member that was ordered back %s', (sent, stage, atMs) => {
  const state = cluster({}, moves);
  const member = memberOf(state, 'n2');
  const back = { ...asked, next: 'out', sentMs: nowMs } as const;
  edit(member).back = back;
  edit(member.ordered).isBack = true;
  receiveCancel(state, report('n2', sent), 7);
  expect([member.stage, member.turn.cancelledMs]).toEqual([stage, atMs]);
  expect(member.back).toEqual(stage === 'failed' ? null : back);
});

describe('a rescue [AVAIL-6]', () => {
  const rescued = { rollingBack: true, reason: 'silence' };
  const inSecondAttempt: Setup = (state) => {
    finding(state);
    edit(memberOf(state, 'n2')).attempt = 2;
  };

  test.each<[string, Setup, Partial<MemberReport>, unknown]>([
    ['that runs counts as ordered', moves, {}, expect.any(Number)],
    ['whose run has failed still needs the order', moves, { failed: true }, null],
    ['is recognized in the first report to a new workflow', finding, {}, expect.any(Number)],
  ])('%s, and its member is tried again', (_what, setup, sent, sentMs) => {
    const state = cluster({}, setup);
    receiveRescue(state, report('n2', { ...rescued, ...sent }));
    const back = { by: 'quorumshift', reason: 'silence', next: 'again', sentMs };
    expect([memberOf(state, 'n2').back, state.rescues.retries]).toEqual([back, 1]);
  });

  test.each<[string, Setup, Partial<MemberReport>]>([
    ['of another migration', moves, { migrationId: 'by-hand' }],
    ['of another migration that a new workflow finds', finding, { migrationId: 'by-hand' }],
    ['that had ended before a new workflow began', finding, { outcome: 'rolled-back' }],
    ['of a member that is known not to have begun', () => {}, {}],
    ['of an attempt that is over', inSecondAttempt, {}],
  ])('%s spends no retry', (_what, setup, sent) => {
    const receive: Setup = (state) => receiveRescue(state, report('n2', { ...rescued, ...sent }));
    expect(isIgnored(cluster({}, setup), receive)).toBe(true);
  });
});
