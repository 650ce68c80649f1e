/** The orders that a rollout sends to its members: to finalize, and to a run that it restarts. */
import { describe, expect, test } from 'vitest';

import type { ClusterState } from '../../../workflows/cluster/state.ts';
import type { Setup } from '../../workflows/cluster-states.ts';
import { openRollout } from './open-rollout.ts';

const { recordOf } = await import('./lone-rollout.ts');
const { clusterActions } = await import('../../../workflows/cluster/actions.ts');
const { decideFinalize } = await import('../../../workflows/cluster/member/ordered.ts');
const { sendOrder } = await import('../../../workflows/cluster/orders.ts');
const { asReported, expectedDigest } = await import('../../../workflows/cluster/own-migrations.ts');
const { rollBack } = await import('../../../workflows/cluster/rollbacks.ts');
const { replaceMembers } = await import('../../../workflows/cluster/state.ts');
const { asked, reports, soaks, waiting } = await import('../../workflows/cluster-rows.ts');
const { allSoak, finalized, fleetId, inFleet, memberOf, stagesOf } =
  await import('../../workflows/cluster-states.ts');
const { cluster, edit, report } = await import('../../workflows/situations.ts');

const failsInSoak = { phase: 'soak', waiting: waiting('failed') } as const;

describe('a finalize [CUT-19]', () => {
  const all = ['n1 complete', 'n2 complete', 'n3 complete'];

  /** @param answer runs on the machine of n1 when the rollout asks whether n1 can be finalized */
  async function finalize(
    setup: Setup,
    answer: (state: ClusterState, fail: (type: string) => never) => unknown = () => {},
  ) {
    const rollout = openRollout();
    const state = cluster({}, allSoak);
    setup(state);
    for (const member of state.members)
      if (member.stage === 'soaking') decideFinalize(member, { by: 'ada' });
    rollout.answers['checkFinalize'] = (_, host) =>
      host === 'n1' && answer(state, (type) => rollout.fail(type, 'n1 objects'));
    await rollout.does(state, async (run) => clusterActions.finalize(run, {}));
    const { refusal } = state.finalizing;
    const decided = state.members.filter(({ ordered }) => ordered.final !== null).length;
    return { orders: rollout.orders.toSorted(), refusal, decided };
  }

  test.each<[string, Setup]>([
    ['a rollback', (state) => rollBack(state, 'n3', asked)],
    ['an abandon', (state) => (edit(state.controls).abandon = recordOf('abandoned'))],
    ['a failure', (state) => reports(state, 'n3', failsInSoak)],
  ])('a finalize is withdrawn if %s arrives during its checks', async (_what, arrives) => {
    expect(await finalize(() => {}, arrives)).toEqual({ orders: [], decided: 0 });
  });

  test('no member is finalized if one that has failed in its soak objects, even with an unknown error', async () => {
    const result = await finalize(
      (state) => reports(state, 'n1', failsInSoak),
      (_, fail) => fail('TypeError'),
    );
    const refusal = expect.objectContaining({
      reason: 'no member was finalized: n1 objects',
      remedy: `See the agent’s log, and finalize again. Or roll back with "quorumshift cluster rollback kv", or finalize one member with "quorumshift finalize kv/<member>".`,
      code: 'unexpected',
      repeatsFor: null,
    });
    expect(result).toEqual({ orders: [], refusal, decided: 0 });
  });

  test('a cluster’s finalize skips a member whose migration was abandoned', async () => {
    const result = await finalize(
      (state) => reports(state, 'n1', { phase: 'soak', outcome: 'abandoned' }),
      (_, fail) => fail('TypeError'),
    );
    expect(result).toEqual({ orders: all.slice(1), decided: 2 });
  });

  test('a cluster’s finalize skips a member that is given up during the checks [ROLL-9]', async () => {
    const { orders } = await finalize(
      () => {},
      (state) => (edit(memberOf(state, 'n1').removal).givenUpAsGone = asked),
    );
    expect(orders).toEqual(all.slice(1));
  });

  test.each([
    [{ by: 'ada' }, ['n1 allow', 'n2 allow', 'n3 allow']],
    [{ by: 'ada', isAutomatic: true }, []],
    [{ by: fleetId }, []],
  ] as const)(
    'a finalize allows unhealthy nodes only at an operator’s own request (requested with %j)',
    async (how, allowed) => {
      const { orders } = await finalize((state) => {
        inFleet(state);
        edit(state.finalizing).mayBeUnhealthy = true;
        for (const member of state.members) decideFinalize(member, how);
      });
      expect(orders).toEqual([...allowed, ...all].toSorted());
    },
  );
});

test.each<[string, Setup, string[]]>([
  ['no rollback before its turn [I14]', (state) => rollBack(state, null, asked), []],
  [
    'no finalize that is not checked yet [CUT-19]',
    (state) => decideFinalize(memberOf(state, 'n2'), { by: 'ada' }),
    [],
  ],
  [
    'no order for a pause, which its start has',
    (state) => (state.decisions = [recordOf('paused')]),
    [],
  ],
  [
    'the rollback that was ordered, also in a pause',
    (state) => {
      state.decisions = [recordOf('paused')];
      edit(memberOf(state, 'n2')).back = { ...asked, next: 'out', sentMs: 1 };
    },
    ['n2 rollback'],
  ],
])('when a soaking member is restarted, it gets %s', async (_what, setup, orders) => {
  const rollout = openRollout();
  const state = cluster({}, (one) => (edit(reports(one, 'n2', soaks).contact).state = 'lost'));
  setup(state);
  await rollout.does(state, async (run) => clusterActions.attach(run, { member: 'n2' }));
  expect([rollout.starts.length, rollout.orders]).toEqual([1, orders]);
});

test.each([
  ['by itself', null],
  ['to begin again', { ...asked, next: 'again', sentMs: 1 }],
] as const)('a rollback %s during a member’s restart is ordered again', async (_, back) => {
  const rollout = openRollout();
  const state = cluster({}, (one) => {
    edit(reports(one, 'n2', { phase: null }).contact).state = 'lost';
    edit(memberOf(one, 'n2')).back = back;
  });
  await rollout.does(state, async (run) => {
    const attached = clusterActions.attach(run, { member: 'n2' });
    reports(state, 'n2', { phase: null, outcome: 'rolled-back' });
    await attached;
  });
  const orders = rollout.signals.map(({ given }) => given);
  expect(orders).toMatchObject([{ order: 'rollback', migrationId: 'r-s1' }]);
});

test('an order to a member that is removed meanwhile is dropped', async () => {
  const rollout = openRollout();
  const state = cluster({}, allSoak);
  for (const member of state.members) sendOrder(state, member, { order: 'decide', by: 'ada' });
  replaceMembers(state, state.members.slice(2));
  await rollout.does(state, () => {});
  expect(rollout.orders).toEqual(['n3 decide']);
});

test('a migration with the rollout’s id and another input is foreign [OPS-17]', () => {
  const state = cluster();
  const own = expectedDigest(state, memberOf(state, 'n2'), 'r-s1');
  const idOf = (name: string, digest: string) =>
    asReported(state, report(name), digest).migrationId;
  expect([idOf('n2', own), idOf('n2', 'other'), idOf('n9', 'other')]).toEqual([
    'r-s1',
    'r-s1 with another input',
    'r-s1',
  ]);
});

describe('the order of a rollout’s actions', () => {
  test('a rollout sends a member the rollback order before the resume order', async () => {
    const rollout = openRollout();
    const state = cluster({}, (one) => reports(one, 'n2'));
    const action = { member: 'n2', back: { ...asked, next: 'out' } } as const;
    await rollout.does(state, async (run) => clusterActions['roll-back'](run, action));
    expect(rollout.orders).toEqual(['n2 rollback', 'n2 resume']);
  });

  test('once a rollout permits a member’s stop, it assumes that the member’s record may name the migration', async () => {
    const rollout = openRollout();
    const state = cluster({}, (one) => reports(one, 'n2', { phase: null }));
    await rollout.does(state, async (run) => {
      // The first call only writes the audit line.
      await clusterActions.permit(run, { member: 'n2', proof: null });
      await clusterActions.permit(run, { member: 'n2', proof: null });
    });
    expect(rollout.orders).toEqual(['n2 begin']);
    expect(memberOf(state, 'n2').record.namesMigration).toBe('maybe');
  });

  test('a two-stage rollout does not begin its second stage after a rollback', async () => {
    const state = cluster({ shape: 'staged' }, (one) => reports(one, 'n2', finalized));
    rollBack(state, null, asked);
    await openRollout().does(state, async (run) => clusterActions['begin-second-step'](run, {}));
    expect(stagesOf(state)).toBe('skipped skipped skipped');
  });
});
