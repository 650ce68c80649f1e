import { describe, expect, test } from 'vitest';

import { Member } from '../../workflows/cluster/members.ts';
import { alarmMs, nextAction } from '../../workflows/cluster/next-action.ts';
import { sendOrder } from '../../workflows/cluster/orders.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { progressOf, stageOf, type ClusterState } from '../../workflows/cluster/state.ts';
import type { MemberReport } from '../../workflows/messages.ts';
import {
  asked,
  asksToCutOver,
  change,
  reports,
  soaks,
  waiting,
  waits,
  type Row,
} from './cluster-rows.ts';
import { cluster, edit, names, nowMs, proof, raft } from './situations.ts';
import { stand } from './standing.ts';

const beginning: readonly Row[] = [
  [
    'a new rollout first looks for its members’ migrations',
    {},
    (one) => (edit(one.stages).lifecycle = { is: 'finding', hasAsked: false, away: [] }),
    { do: 'find-members' },
  ],
  [
    'a rollout that has found its members runs the preflight',
    {},
    (one) => (edit(one.stages).preflight = { is: 'due' }),
    { do: 'preflight' },
  ],
  ['a rollout begins with its first member', {}, () => {}, { do: 'begin', member: 'n2' }],
  ['a stale health check is repeated', {}, (one) => age(one), { do: 'check-group' }],
  [
    'a health check is repeated if another member has migrated since [ROLL-3]',
    {},
    (one) => {
      if (one.checks.group)
        edit(one.checks).group = { ...one.checks.group, progress: progressOf(one) };
      reports(one, 'n3', soaks);
    },
    { do: 'check-group' },
  ],
  [
    'no member begins outside the maintenance windows',
    { windows: [{ from: '02:00', to: '04:00' }] },
    (one) => {
      edit(one).window = { isOpen: false, changesAtMs: nowMs + 9, untilMs: nowMs + 9 };
    },
    { ...waits('window'), untilMs: nowMs + 9 },
  ],
  ['no member begins during a pause', {}, (one) => stand(one, 'paused'), waits('paused')],
  [
    'members that have not begun by the deadline are skipped',
    { deadlineSeconds: 1 },
    (one) => Object.assign(one, { startedMs: nowMs - 2000 }),
    { do: 'leave-out', reason: expect.any(String) },
  ],
  [
    'no member begins while another member is unreachable [ROLL-3]',
    {},
    (one) => change(one, 'n3', { raft: null, problem: 'no answer' }),
    waits('health', 'n3: no answer'),
  ],
  [
    'no member begins while another member is in transition [I14]',
    {},
    (one) => change(one, 'n3', { halfWay: 'copy' }),
    waits('health', 'n3: it is in transition'),
  ],
  [
    'a binary upgrade waits for approval before its first member begins',
    { shape: 'binary', target: null, approval: 'per-cluster' },
    () => {},
    waits('approval'),
  ],
  [
    'the leader transfers its leadership before it is migrated [ROLL-3]',
    {},
    (one) => {
      for (const name of ['n2', 'n3']) reports(one, name, soaks);
      edit(one.checks).order = ['n1'];
    },
    { do: 'transfer', from: 'n1', to: 'n2', isRollback: false },
  ],
  [
    'a rollout waits for a leader that it has just asked to step down',
    {},
    (one) => {
      edit(one.checks).order = ['n1'];
      edit(one).transfer = { atMs: nowMs, from: 'n1', problem: null };
    },
    waits('health', 'n1 is the leader'),
  ],
  [
    'a new leader that is next to migrate is asked to step down at once',
    {},
    (one) => {
      edit(one.checks).order = ['n1'];
      edit(one).transfer = { atMs: nowMs - 1, from: 'n3', problem: null };
    },
    { do: 'transfer', from: 'n1' },
  ],
  [
    'the group’s health is checked again after a leadership transfer [ROLL-3]',
    {},
    (one) => (edit(one).transfer = { atMs: nowMs, from: 'n1', problem: null }),
    { do: 'check-group' },
  ],
  [
    'a rollout that looks for its members does not wait for one that has ended',
    {},
    (one) => {
      edit(one.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
      edit(reports(one, 'n2', { outcome: 'finalized' }).contact).state = 'asked';
    },
    { do: 'go-on' },
  ],
  [
    'a staged rollout waits for a slot from its fleet before its second step',
    { shape: 'staged' },
    (one) => {
      edit(one.fleet).needsSlot = true;
      edit(one.fleet).coordinator = 'fleet/f';
    },
    waits('slot'),
  ],
];

const moving: readonly Row[] = [
  [
    'a rollout waits while a member is being migrated',
    {},
    (one) => reports(one, 'n2'),
    waits('member', 'n2 is being migrated'),
  ],
  [
    'a member’s cutover is permitted if its group is healthy',
    {},
    (one) => reports(one, 'n2', asksToCutOver),
    { do: 'permit', member: 'n2', proof },
  ],
  [
    'a cutover is permitted again at once if the member’s workflow has restarted',
    {},
    (one) => {
      edit(reports(one, 'n2', asksToCutOver).ordered).granted = {
        digest: proof.digest,
        atMs: nowMs,
      };
      reports(one, 'n2', { phase: null });
      reports(one, 'n2', asksToCutOver);
    },
    { do: 'permit', member: 'n2', proof },
  ],
  [
    'a member’s stop is permitted in a healthy group, without a proof',
    {},
    (one) => reports(one, 'n2', { phase: null, waiting: waiting('approval') }),
    { do: 'permit', member: 'n2', proof: null },
  ],
  [
    'a member’s cutover is not permitted during a pause [OPS-3]',
    {},
    (one) => {
      reports(one, 'n2', asksToCutOver);
      stand(one, 'paused');
    },
    waits('paused'),
  ],
  [
    'a live member’s cutover waits for an operator’s approval',
    { approval: 'per-cluster' },
    (one) => (edit(reports(one, 'n2', asksToCutOver).checked).mode = 'live'),
    waits('approval'),
  ],
  [
    'a stopped member is rolled back instead of staying down to wait for approval',
    { approval: 'per-cluster' },
    (one) => reports(one, 'n2', asksToCutOver),
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'a live member’s cutover waits while another member lags [ROLL-3]',
    { maxLagEntries: 2 },
    (one) => {
      edit(reports(one, 'n2', asksToCutOver).checked).mode = 'live';
      change(one, 'n3', { raft: { ...raft('n3'), appliedIndex: '1' } });
      if (one.checks.group) edit(one.checks).group = { ...one.checks.group, maxLagEntries: 2 };
    },
    waits('health', 'n3: it is 9 committed entries behind'),
  ],
  [
    'a cutover that was just permitted is not permitted a second time',
    {},
    (one) => {
      edit(reports(one, 'n2', asksToCutOver).ordered).granted = { digest: 'd', atMs: nowMs - 1 };
    },
    waits('member', 'has been approved'),
  ],
  [
    'with atWindowEnd "detach", a member is rolled back when the window closes [ROLL-6]',
    { atWindowEnd: 'detach', windows: [{ from: '02:00', to: '04:00' }] },
    (one) => {
      reports(one, 'n2', asksToCutOver);
      edit(one).window = { isOpen: false, changesAtMs: null, untilMs: nowMs + 9 };
    },
    { do: 'roll-back', member: 'n2', back: expect.objectContaining({ next: 'again' }) },
  ],
  [
    'at the deadline, a member that has not cut over is rolled back and skipped',
    { deadlineSeconds: 1 },
    (one) => {
      reports(one, 'n2', asksToCutOver);
      Object.assign(one, { startedMs: nowMs - 2000 });
    },
    { do: 'roll-back', member: 'n2', back: expect.objectContaining({ next: 'skip' }) },
  ],
  [
    'a member’s migration is started again if its workflow was terminated [OPS-6]',
    {},
    (one) => (edit(reports(one, 'n2').contact).state = 'lost'),
    { do: 'attach', member: 'n2' },
  ],
  [
    'a rollout contacts a migration that has been silent for ten minutes',
    {},
    (one) => (edit(reports(one, 'n2').contact).sinceMs = nowMs - 600_000),
    { do: 'attach', member: 'n2' },
  ],
];

const failing: readonly Row[] = [
  [
    'a member that fails stops the rollout [ROLL-6]',
    {},
    (one) => reports(one, 'n2', { waiting: waiting('failed') }),
    { do: 'handle-failure', member: 'n2' },
  ],
  [
    'after a member has failed, the rollout waits for an operator',
    {},
    (one) => (edit(reports(one, 'n2', { waiting: waiting('failed') }).failure).isHandled = true),
    waits('stopped', 'n2: why'),
  ],
  [
    'a member that rolls back by itself stops the rollout',
    {},
    (one) => {
      edit(reports(one, 'n2', { outcome: 'rolled-back', reason: 'differs' }).failure).isHandled =
        true;
    },
    waits('stopped', 'n2: it rolled back: differs'),
  ],
];

function finalizedAgo(state: ClusterState, agoMs: number): void {
  all(state, soaks);
  for (const member of state.members)
    edit(member.ordered).final = { by: 'test', sentMs: nowMs - agoMs };
}

const ending: readonly Row[] = [
  [
    'a rollout waits while all its migrated members soak together',
    {},
    (one) => {
      for (const name of names) reports(one, name, { phase: 'soak' });
    },
    waits('soak', 'n1, n2, n3 soak'),
  ],
  [
    'with manual finalize, a rollout waits for an operator after the soak',
    { finalize: 'manual' },
    (one) => all(one, soaks),
    waits('finalize'),
  ],
  [
    'with finalize "per-cluster", a rollout ends its soak by itself',
    { finalize: 'per-cluster' },
    (one) => all(one, soaks),
    { do: 'end-soak' },
  ],
  [
    'a rollout does not finalize automatically while a member is unhealthy',
    { finalize: 'per-cluster' },
    (one) => {
      all(one, soaks);
      reports(one, 'n2', { ...soaks, soakProblem: 'no answer' });
    },
    waits('finalize', '; but n2: no answer'),
  ],
  [
    'a requested finalize is sent to the soaking members',
    {},
    (one) => {
      all(one, soaks);
      for (const member of one.members) edit(member.ordered).final = { by: 'test', sentMs: null };
    },
    { do: 'finalize' },
  ],
  ['finalize gets 10 min', {}, (one) => finalizedAgo(one, 599_999), waits('member', 'finalizing')],
  ['an overdue finalize is resent', {}, (one) => finalizedAgo(one, 600_000), { do: 'finalize' }],
  [
    'a rollout ends as finalized once all its members are finalized',
    {},
    (one) => all(one, { outcome: 'finalized' }),
    { do: 'end', outcome: 'finalized' },
  ],
  [
    'a staged rollout begins its second step once all members are finalized [ROLL-1]',
    { shape: 'staged' },
    (one) => all(one, { outcome: 'finalized' }),
    { do: 'begin-second-step' },
  ],
  [
    'a staged rollout that is rolled back in its second step ends as partly migrated',
    { shape: 'staged' },
    (one) => {
      edit(one).members = one.members.map(({ spec }) => new Member(spec, 'binary'));
      rollBack(one, null, asked);
    },
    { do: 'end', outcome: 'partly' },
  ],
  [
    'a member below the threshold does not make a rollback partial',
    {},
    (one) => {
      Object.assign(one.members[0] ?? {}, { stage: 'finalized', reason: 'below the threshold' });
      rollBack(one, null, asked);
    },
    { do: 'end', outcome: 'rolled-back' },
  ],
  [
    'an abandoned rollout ends at once, even while a member is migrating',
    {},
    (one) => {
      reports(one, 'n2');
      edit(one.controls).abandon = stand(one, 'abandoned');
    },
    { do: 'end', outcome: 'abandoned' },
  ],
];

function all(state: ClusterState, more: Partial<MemberReport>): void {
  for (const name of names) reports(state, name, more);
}

function age(state: ClusterState): void {
  if (state.checks.group !== null)
    edit(state.checks).group = { ...state.checks.group, atMs: nowMs - 3000 };
}

describe('a rollout of a cluster', () => {
  describe.each([
    ['at its start', beginning],
    ['in progress', moving],
    ['after a failure', failing],
    ['at its end', ending],
  ])('%s', (_name, rows) => {
    test.each(rows)('%s', (_situation, policy, more, expected) => {
      const state = cluster(policy, more);
      expect(nextAction(state, nowMs)).toEqual(expect.objectContaining(expected));
    });
  });

  test('a resume reaches a member that began its soak while it was paused and throttled', () => {
    const state = cluster({}, (one) => reports(one, 'n2'));
    clusterRequests.pause.apply(state, { ...asked, operationId: '1' });
    sendOrder(state, reports(state, 'n2', soaks), {
      order: 'throttle',
      by: 'test',
      bytesPerSecond: 9,
    });
    edit(state).orders = [];
    const ends = state.decisions.map(({ id }) => id);
    clusterRequests.resume.apply(state, { ...asked, operationId: '2', ends });
    expect(state.orders).toMatchObject([{ to: 'n2', order: { order: 'decide' } }]);
  });

  test.each(['n2', 'n3'])('leadership goes to %s if it is the only migrated member', (to) => {
    const state = cluster({}, (one) => {
      for (const member of one.members.slice(1)) edit(member).stage = 'skipped';
      Object.assign(reports(one, to, soaks), { stage: 'soaking', movedAs: 1 });
      edit(one.checks).order = ['n1'];
    });
    expect(nextAction(state, nowMs)).toMatchObject({ do: 'transfer', from: 'n1', to });
  });

  test('once all members are finalized, a rollout reports "finalizing" and not "soaking"', () => {
    const state = cluster({}, (one) => all(one, soaks));
    expect(stageOf(state, nowMs)).toBe('soaking');
    all(state, { outcome: 'finalized' });
    expect(stageOf(state, nowMs)).toBe('finalizing');
  });

  test('a waiting rollout wakes up when its window closes and at its deadline', () => {
    const state = cluster({ approval: 'per-cluster', deadlineSeconds: 60 }, (one) =>
      reports(one, 'n2', asksToCutOver),
    );
    expect(alarmMs(state, nowMs)).toBe(nowMs + 60_000);
    edit(state).window = { isOpen: true, changesAtMs: nowMs + 9, untilMs: nowMs + 9 };
    expect(alarmMs(state, nowMs)).toBe(nowMs + 9);
    expect(alarmMs(state, nowMs + 9)).toBe(nowMs + 60_000);
  });
});
