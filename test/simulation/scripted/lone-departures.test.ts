/** A rollout gives up a member only on the evidence that ROLL-9 names. */
import { describe, expect, test } from 'vitest';

import type { ClusterState } from '../../../workflows/cluster/state.ts';
import type { Setup } from '../../workflows/cluster-states.ts';
import type { LoneRollout } from './lone-rollout.ts';
import { openRollout } from './open-rollout.ts';

const { checkGroup } = await import('../../../workflows/cluster/check-group.ts');
const { askGroup, dropMember, giveUpDeleted, watchDepartures, whyKept, whyNotRebuilt } =
  await import('../../../workflows/cluster/departures.ts');
const { becomeRecording } = await import('../../../workflows/cluster/parts/stages.ts');
const { skipReplaced } = await import('../../../workflows/cluster/replaced-members.ts');
const { rolloutOf } = await import('../../../workflows/cluster/state.ts');
const { asked, reports, soaks, waiting } = await import('../../workflows/cluster-rows.ts');
const { allSoak, finalized, inFleet, memberOf, refusal, stagesOf } =
  await import('../../workflows/cluster-states.ts');
const { cluster, edit, names, nowMs, raft } = await import('../../workflows/situations.ts');

type Scene = (state: ClusterState, rollout: LoneRollout) => unknown;

const deleted = { raft: null, problem: 'it is deleted', isDeleted: true };
const sealed = { raft: null, problem: 'it is sealed' };
const fails = { waiting: waiting('failed') };
const unreachable = { waiting: { ...fails.waiting, kind: 'host-unreachable' } } as const;
const cleanup =
  'delete the remaining copies with "quorumshift replica delete kv/<member> --reason unused" on their machines';

/** The servers report this Raft configuration. */
function configure(rollout: LoneRollout, voters: string[], learners: string[] = []): void {
  const members = [...voters, ...learners].map((id) => ({
    raftId: id,
    voter: voters.includes(id),
  }));
  for (const name of names) {
    const role = learners.includes(name) && { role: 'learner' };
    rollout.seen[name] = { raft: { ...raft(name), members, ...role } };
  }
}

/** The rollout is signed, and no machine signs its answers. */
function unsigned(state: ClusterState, rollout: LoneRollout): void {
  edit(state).signed = {};
  rollout.answers['verifyAnswer'] = () => 'its answer is not signed';
}

function goneOf({ members }: ClusterState): string[] {
  return members.flatMap(({ spec, removal }) => (removal.givenUpAsGone ? spec.member : []));
}

describe('a deleted group [ROLL-9]', () => {
  test.each([
    ['an operator', () => {}, 'skip', { member: 'n2', departed: true }, undefined],
    ['its fleet', inFleet, 'clusterOrder', { order: 'give-up' }, true],
  ])('is found, and given up when %s asks', async (_who, setup, request, given, isDeleted) => {
    const rollout = openRollout();
    const state = cluster({}, setup);
    reports(state, 'n2', soaks);
    for (const name of names) rollout.seen[name] = deleted;
    await rollout.start(state);
    await rollout.pass(60_000);
    expect([rollout.status.departed, rollout.orders]).toEqual([names, []]);
    expect(rollout.reports.at(-1)?.['isDeleted']).toBe(isDeleted);
    await rollout.send(request, given);
    await rollout.pass(10_000);
    const members = { n1: 'skipped', n2: 'skipped', n3: 'skipped' };
    const result = { outcome: 'partly', reason: `the group was deleted; ${cleanup}`, members };
    expect(rollout.run.closing).toEqual({ as: 'completed', result });
    expect(rollout.orders).toEqual(['n2 abandon']);
  });

  test.each<[string, string[], Scene, string[]]>([
    ['nobody whose machine no longer confirms it', [], () => {}, []],
    [
      'nobody if all were skipped meanwhile',
      names,
      ({ members }) => members.map((one) => (edit(one).stage = 'skipped')),
      [],
    ],
    ['nobody whom the group still lists', ['n2'], (_, one) => configure(one, names), []],
    ['one member of several', ['n2'], (_, one) => configure(one, ['n1', 'n3']), ['n2']],
    ['the rest of a migrated group', names, (state) => finalizes(state, ['n1']), ['n2', 'n3']],
  ])('gives up %s, and does not end early', async (_whom, gone, scene, expected) => {
    const rollout = openRollout();
    const state = cluster({}, allSoak);
    edit(state.departed).dropsDeletedFor = 'ada';
    scene(state, rollout);
    for (const name of gone) rollout.seen[name] = deleted;
    await rollout.does(state, () => giveUpDeleted(state, 'ada'));
    expect(goneOf(state)).toEqual(expected);
    expect([state.earlyEnd.reason, state.departed.dropsDeletedFor]).toEqual([undefined, undefined]);
  });

  function finalizes(state: ClusterState, members: string[]): void {
    for (const name of members) reports(state, name, finalized);
  }
});

const mayReturn = 'the migration of n2 is in progress, and may bring it back';

test.each<[string, object, Scene, string | null]>([
  ['stays while its migration runs', {}, () => {}, mayReturn],
  ['may go once its machine is silent', unreachable, () => {}, null],
  ['may go once it is deleted', {}, (_, rollout) => (rollout.seen['n2'] = deleted), null],
  [
    'stays if no answer is signed [OPS-9]',
    unreachable,
    unsigned,
    'neither the leader nor a majority of the voters answers',
  ],
])('a moving member that the group has dropped %s [ROLL-9]', async (_what, sent, scene, why) => {
  const rollout = openRollout();
  const state = cluster({}, (one) => reports(one, 'n2', sent));
  configure(rollout, ['n1', 'n3']);
  scene(state, rollout);
  const group = await rollout.inside(() => askGroup(state));
  expect(whyKept(group, memberOf(state, 'n2'))).toBe(why);
});

describe('a member without a record of its migration [ROLL-9]', () => {
  const unbegun = 'its migration has not begun';
  const early = { ...fails, phase: null };
  const pings = (answer: (count: number, rollout: LoneRollout) => object): Scene => {
    return (_, rollout) => {
      rollout.answers['ping'] = () => answer(rollout.requestsOf('ping').length, rollout);
    };
  };

  test.each<[string, object | null, Scene, string | null]>([
    ['is pending', null, () => {}, unbegun],
    ['has failed before its first step', early, () => {}, unbegun],
    ['was reverted', early, (one) => (edit(memberOf(one, 'n2').record).wasReverted = true), null],
    ['moves', {}, () => {}, 'its migration is in progress'],
    ['waits for its former agent', unreachable, () => {}, null],
    ['is sealed', soaks, (_, one) => (one.seen['n2'] = sealed), 'it does not serve (it is sealed)'],
    ['does not sign', soaks, unsigned, 'it does not serve (its answer is not signed)'],
    [
      'has a clone',
      soaks,
      pings((count) => ({ agentId: `a${count % 2}` })),
      'two agents answer for machine n2',
    ],
    [
      'loses its agent meanwhile',
      soaks,
      pings((count, one) => (count === 1 ? { agentId: 'a1' } : one.fail('unexpected', 'it ends'))),
      'the agent of machine n2 does not answer',
    ],
  ])('that %s counts as rebuilt, or is told why not', async (_how, sent, scene, why) => {
    const rollout = openRollout();
    const state = cluster({}, (one) => sent && reports(one, 'n2', sent));
    scene(state, rollout);
    expect(await rollout.inside(() => whyNotRebuilt(state, memberOf(state, 'n2')))).toBe(why);
  });

  test.each([
    [{}, ['n2']],
    [sealed, []],
  ])('is found behind an agent with a new id, if it serves: %j', async (seen, rebuilt) => {
    const rollout = openRollout();
    const state = cluster({}, (one) => reports(one, 'n2', { ...soaks, soakProblem: 'no answer' }));
    edit(memberOf(state, 'n2').spec).agentId = 'former';
    rollout.seen['n2'] = seen;
    const usual = rollout.answers['readMember'];
    rollout.answers['readMember'] = (request, host) =>
      request['agentId'] === 'former'
        ? rollout.fail('unexpected', 'another id')
        : usual?.(request, host);
    await rollout.inside(() => void watchDepartures(state));
    await rollout.pass(15_000);
    expect(state.departed.search).toMatchObject({ members: rebuilt, rebuilt, silent: ['n2'] });
    expect(goneOf(state)).toEqual([]);
  });
});

describe('a soaking member that has been replaced for long enough [ROLL-9]', () => {
  const duringCheck = (change: Setup): Scene => {
    return (state, rollout) => {
      const usual = rollout.answers['readMember'];
      rollout.answers['readMember'] = (request, host) => {
        change(state);
        return usual?.(request, host);
      };
    };
  };
  const givesUp = (state: ClusterState, name: string) =>
    (edit(memberOf(state, name).removal).givenUpAsGone = asked);

  test.each<[string, Scene, string | undefined]>([
    ['is given up', () => {}, 'quorumshift'],
    [
      'is given up beside a learner, which was never a voter',
      (_, rollout) => configure(rollout, ['n1', 'n4'], ['n3']),
      'quorumshift',
    ],
    [
      'is given up after another one',
      (state, rollout) => {
        givesUp(state, 'n3');
        rollout.silent.add('n3');
        configure(rollout, ['n1', 'n4', 'n5']);
      },
      'quorumshift',
    ],
    ['keeps an operator’s decision', duringCheck((state) => givesUp(state, 'n2')), asked.by],
    ['stays if the group lists it again', (_, rollout) => configure(rollout, names), undefined],
    [
      'stays without a successor, although the group was smaller at the first check',
      (state, rollout) => {
        edit(state.checks).firstVoters = 2;
        configure(rollout, ['n1', 'n3']);
      },
      undefined,
    ],
    ['stays if no answer is signed', unsigned, undefined],
    ['stays if it fails meanwhile', duringCheck((one) => reports(one, 'n2', fails)), undefined],
    ['stays if the rollout ends', duringCheck((one) => becomeRecording(one, null)), undefined],
  ])('%s', async (_what, scene, by) => {
    const rollout = openRollout();
    const state = cluster({ skipReplacedAfterSeconds: 60 }, allSoak);
    const search = { sinceMs: 0, members: ['n2'], silent: ['n2'] };
    Object.assign(state.departed, { search, replaced: { n2: nowMs - 60_000 } });
    rollout.silent.add('n2');
    configure(rollout, ['n1', 'n3', 'n4']);
    scene(state, rollout);
    await rollout.does(state, ({ log }) => skipReplaced(state, log));
    expect(memberOf(state, 'n2').removal.givenUpAsGone?.by).toBe(by);
    expect(rollout.audited).toBe(by === undefined ? '' : 'skip');
  });
});

describe('a member that was given up [ROLL-9]', () => {
  test('is not asked again while the group does not list it', async () => {
    const rollout = openRollout();
    configure(rollout, ['n1', 'n3']);
    await rollout.inside(() => checkGroup({ ...rolloutOf(cluster()), givenUp: ['n2'] }));
    expect(rollout.calls.map(({ host }) => host).toSorted()).toEqual(['n1', 'n3']);
  });

  test('no longer holds up the others', () => {
    const state = cluster({}, allSoak);
    const refusals = names.map((member) => ({ kind: 'unreachable', member, reason: '' }));
    Object.assign(state.checks, { refusals, unsealed: 'n1/r-s1 n2/r-s1 n3/r-s1' });
    dropMember(state, memberOf(state, 'n2'));
    expect(stagesOf(state)).toBe('soaking skipped soaking');
    expect(state.checks.unsealed).toBe('n1/r-s1 n3/r-s1');
    expect(state.checks.refusals).toEqual([refusals[0], refusals[2]]);
  });

  test.each([
    [inFleet, 'the last finalize was refused before n2 was given up'],
    [() => {}, undefined],
  ])('leaves a refusal only for a fleet, which then repeats the finalize', (setup, reason) => {
    const state = cluster({ finalize: 'per-wave' }, setup);
    edit(state.finalizing).refusal = refusal;
    dropMember(state, memberOf(state, 'n2'));
    expect(state.finalizing.refusal?.reason).toBe(reason);
  });
});
