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
    'members are found first',
    {},
    (one) => (edit(one.stages).lifecycle = { is: 'finding', hasAsked: false, away: [] }),
    { do: 'find-members' },
  ],
  [
    'then all are checked',
    {},
    (one) => (edit(one.stages).preflight = { is: 'due' }),
    { do: 'preflight' },
  ],
  ['the first in order begins', {}, () => {}, { do: 'begin', member: 'n2' }],
  ['a check that is seconds old is made again', {}, (one) => age(one), { do: 'check-group' }],
  [
    'so is one from before another member moved [ROLL-3]',
    {},
    (one) => {
      if (one.checks.group)
        edit(one.checks).group = { ...one.checks.group, progress: progressOf(one) };
      reports(one, 'n3', soaks);
    },
    { do: 'check-group' },
  ],
  [
    'nobody begins outside of the windows',
    { windows: [{ from: '02:00', to: '04:00' }] },
    (one) => {
      edit(one).window = { isOpen: false, changesAtMs: nowMs + 9, untilMs: nowMs + 9 };
    },
    { ...waits('window'), untilMs: nowMs + 9 },
  ],
  ['nor in a pause', {}, (one) => stand(one, 'paused'), waits('paused')],
  [
    'nor after the deadline',
    { deadlineSeconds: 1 },
    (one) => Object.assign(one, { startedMs: nowMs - 2000 }),
    { do: 'leave-out', reason: expect.any(String) },
  ],
  [
    'nor while another member is away [ROLL-3]',
    {},
    (one) => change(one, 'n3', { raft: null, problem: 'no answer' }),
    waits('health', 'n3: no answer'),
  ],
  [
    'nor while another is in transition [I14]',
    {},
    (one) => change(one, 'n3', { halfWay: 'copy' }),
    waits('health', 'n3: it is in transition'),
  ],
  [
    'a program is replaced only once that is approved',
    { shape: 'binary', target: null, approval: 'per-cluster' },
    () => {},
    waits('approval'),
  ],
  [
    'the leader hands over before it begins [ROLL-3]',
    {},
    (one) => {
      for (const name of ['n2', 'n3']) reports(one, name, soaks);
      edit(one.checks).order = ['n1'];
    },
    { do: 'transfer', from: 'n1', to: 'n2', isRollback: false },
  ],
  [
    'one that has just been asked gets some time',
    {},
    (one) => {
      edit(one.checks).order = ['n1'];
      edit(one).transfer = { atMs: nowMs, from: 'n1', problem: null };
    },
    waits('health', 'n1 is the leader'),
  ],
  [
    'its successor is asked at once',
    {},
    (one) => {
      edit(one.checks).order = ['n1'];
      edit(one).transfer = { atMs: nowMs - 1, from: 'n3', problem: null };
    },
    { do: 'transfer', from: 'n1' },
  ],
  [
    'nobody counts as a follower by a check from before a handover [ROLL-3]',
    {},
    (one) => (edit(one).transfer = { atMs: nowMs, from: 'n1', problem: null }),
    { do: 'check-group' },
  ],
  [
    'a member that has reported its end is not waited for',
    {},
    (one) => {
      edit(one.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
      edit(reports(one, 'n2', { outcome: 'finalized' }).contact).state = 'asked';
    },
    { do: 'go-on' },
  ],
  [
    'a second step waits for a slot of its fleet',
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
    'a member under way is waited for',
    {},
    (one) => reports(one, 'n2'),
    waits('member', 'n2 is being migrated'),
  ],
  [
    'its cutover is permitted in a sound group',
    {},
    (one) => reports(one, 'n2', asksToCutOver),
    { do: 'permit', member: 'n2', proof },
  ],
  [
    'and at once again, if its workflow was started again meanwhile',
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
    'so is its stop, without a proof yet',
    {},
    (one) => reports(one, 'n2', { phase: null, waiting: waiting('approval') }),
    { do: 'permit', member: 'n2', proof: null },
  ],
  [
    'but not in a pause [OPS-3]',
    {},
    (one) => {
      reports(one, 'n2', asksToCutOver);
      stand(one, 'paused');
    },
    waits('paused'),
  ],
  [
    'nor before an operator has approved it',
    { approval: 'per-cluster' },
    (one) => (edit(reports(one, 'n2', asksToCutOver).checked).mode = 'live'),
    waits('approval'),
  ],
  [
    'but a member that was found stopped is started instead of waiting for that',
    { approval: 'per-cluster' },
    (one) => reports(one, 'n2', asksToCutOver),
    { do: 'roll-back', member: 'n2' },
  ],
  [
    'nor, if it is live, while another member lags [ROLL-3]',
    { maxLagEntries: 2 },
    (one) => {
      edit(reports(one, 'n2', asksToCutOver).checked).mode = 'live';
      change(one, 'n3', { raft: { ...raft('n3'), appliedIndex: '1' } });
      if (one.checks.group) edit(one.checks).group = { ...one.checks.group, maxLagEntries: 2 };
    },
    waits('health', 'n3: it is 9 committed entries behind'),
  ],
  [
    'what was permitted is not permitted again at once',
    {},
    (one) => {
      edit(reports(one, 'n2', asksToCutOver).ordered).granted = { digest: 'd', atMs: nowMs - 1 };
    },
    waits('member', 'has been approved'),
  ],
  [
    'under "detach" a window that has ended takes the mirror [ROLL-6]',
    { atWindowEnd: 'detach', windows: [{ from: '02:00', to: '04:00' }] },
    (one) => {
      reports(one, 'n2', asksToCutOver);
      edit(one).window = { isOpen: false, changesAtMs: null, untilMs: nowMs + 9 };
    },
    { do: 'roll-back', member: 'n2', back: expect.objectContaining({ next: 'again' }) },
  ],
  [
    'at the deadline what has not been cut over goes back',
    { deadlineSeconds: 1 },
    (one) => {
      reports(one, 'n2', asksToCutOver);
      Object.assign(one, { startedMs: nowMs - 2000 });
    },
    { do: 'roll-back', member: 'n2', back: expect.objectContaining({ next: 'skip' }) },
  ],
  [
    'a migration whose workflow was terminated is started again [OPS-6]',
    {},
    (one) => (edit(reports(one, 'n2').contact).state = 'lost'),
    { do: 'attach', member: 'n2' },
  ],
  [
    'one that has been silent for long is asked',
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
    'until an operator has decided',
    {},
    (one) => (edit(reports(one, 'n2', { waiting: waiting('failed') }).failure).isHandled = true),
    waits('stopped', 'n2: why'),
  ],
  [
    'so does one that rolls back by itself',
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
    'all that have moved soak together',
    {},
    (one) => {
      for (const name of names) reports(one, name, { phase: 'soak' });
    },
    waits('soak', 'n1, n2, n3 soak'),
  ],
  [
    'then their sources are kept until an operator finalizes',
    { finalize: 'manual' },
    (one) => all(one, soaks),
    waits('finalize'),
  ],
  ['or the policy does', { finalize: 'per-cluster' }, (one) => all(one, soaks), { do: 'end-soak' }],
  [
    'but not while one is unwell',
    { finalize: 'per-cluster' },
    (one) => {
      all(one, soaks);
      reports(one, 'n2', { ...soaks, soakProblem: 'no answer' });
    },
    waits('finalize', '; but n2: no answer'),
  ],
  [
    'the order is sent to each',
    {},
    (one) => {
      all(one, soaks);
      for (const member of one.members) edit(member.ordered).final = { by: 'test', sentMs: null };
    },
    { do: 'finalize' },
  ],
  ['it has ten minutes', {}, (one) => finalizedAgo(one, 599_999), waits('member', 'finalizing')],
  ['and is then sent again', {}, (one) => finalizedAgo(one, 600_000), { do: 'finalize' }],
  [
    'all are final',
    {},
    (one) => all(one, { outcome: 'finalized' }),
    { do: 'end', outcome: 'finalized' },
  ],
  [
    'a rollout in two steps begins the second [ROLL-1]',
    { shape: 'staged' },
    (one) => all(one, { outcome: 'finalized' }),
    { do: 'begin-second-step' },
  ],
  [
    'whose rollback leaves the storages moved',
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
    'abandoned, it ends whatever it waits for',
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
    ['that begins', beginning],
    ['under way', moving],
    ['that fails', failing],
    ['that ends', ending],
  ])('%s', (_name, rows) => {
    test.each(rows)('%s', (_situation, policy, more, expected) => {
      const state = cluster(policy, more);
      expect(nextAction(state, nowMs)).toEqual(expect.objectContaining(expected));
    });
  });

  test('sends the lift to a member that reached its soak as it was paused and throttled', () => {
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

  test.each(['n2', 'n3'])('hands the leadership to %s, if only that one was migrated', (to) => {
    const state = cluster({}, (one) => {
      for (const member of one.members.slice(1)) edit(member).stage = 'skipped';
      Object.assign(reports(one, to, soaks), { stage: 'soaking', movedAs: 1 });
      edit(one.checks).order = ['n1'];
    });
    expect(nextAction(state, nowMs)).toMatchObject({ do: 'transfer', from: 'n1', to });
  });

  test('does not report a soak between its last member and its end', () => {
    const state = cluster({}, (one) => all(one, soaks));
    expect(stageOf(state, nowMs)).toBe('soaking');
    all(state, { outcome: 'finalized' });
    expect(stageOf(state, nowMs)).toBe('finalizing');
  });

  test('whatever it waits for, it notices the end of its window and its deadline', () => {
    const state = cluster({ approval: 'per-cluster', deadlineSeconds: 60 }, (one) =>
      reports(one, 'n2', asksToCutOver),
    );
    expect(alarmMs(state, nowMs)).toBe(nowMs + 60_000);
    edit(state).window = { isOpen: true, changesAtMs: nowMs + 9, untilMs: nowMs + 9 };
    expect(alarmMs(state, nowMs)).toBe(nowMs + 9);
    expect(alarmMs(state, nowMs + 9)).toBe(nowMs + 60_000);
  });
});
