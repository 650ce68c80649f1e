/** Which decisions a rollout takes over from an interrupted workflow. */
import { describe, expect, test } from 'vitest';

import type { Recalled } from '../../activities/contract.ts';
import type { KeptCluster } from '../../schemas/checkpoint/kept-run.ts';
import { storedCluster, takeOver } from '../../workflows/cluster/checkpoint.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { ClusterState, rolloutOf } from '../../workflows/cluster/state.ts';
import { asked, reports, soaks, waiting } from './cluster-rows.ts';
import {
  finding,
  fleetId,
  inFleet,
  memberOf,
  operation,
  specOf,
  stagesOf,
  type Setup,
} from './cluster-states.ts';
import { cluster, edit, nowMs } from './situations.ts';
import { decisionBy, stand } from './standing.ts';
import { runHolds } from '../../workflows/shared/decisions.ts';
import { liftOf } from '../../core/decisions/decision.ts';

const input = rolloutOf(cluster());
const pinned = { kind: 'snapshot', snapshot: 'digest', cluster: 'kv' } as const;
const nothing: Recalled = {
  past: null,
  kept: null,
  version: 1,
  difference: null,
  fleet: null,
  decisions: [],
};

function kept(more: Partial<KeptCluster>): Recalled {
  const run = storedCluster(cluster())?.run;
  return { ...nothing, kept: run ? { ...run, ...more } : null };
}

function resumed(state: ClusterState, recalled: Recalled): void {
  edit(state.storing).stage = 'reading';
  takeOver(state, recalled);
}

function byFleet(state: ClusterState): void {
  finding(state);
  inFleet(state);
  edit(state.request).rollout = pinned;
}

function byResume(state: ClusterState): void {
  finding(state);
  edit(state.request).resume = operation;
}

describe('a new workflow [OPS-16]', () => {
  test('a fleet’s cluster ignores stored decisions that belong to a different input [OPS-17]', () => {
    const state = cluster({}, byFleet);
    resumed(state, { ...kept({ rollback: asked }), difference: 'the policy differs' });
    expect(state.stages.direction).toEqual({ is: 'forward' });
    expect(nextAction(state, nowMs)).toEqual({ do: 'go-on' });
  });

  test.each([
    [true, 5_000],
    [false, null],
  ])('a takeover keeps only a cluster’s own throttle (%s)', (isThrottledAlone, limit) => {
    const state = cluster({}, byFleet);
    resumed(state, kept({ bytesPerSecond: 5_000, isThrottledAlone }));
    expect(state.controls).toMatchObject({ bytesPerSecond: limit, isThrottledAlone });
  });

  test.each([false, true])('a takeover honors a fleet’s stored pause (lifted: %s)', (isLifted) => {
    const state = cluster({}, byFleet);
    const pause = decisionBy('paused', fleetId);
    state.decisions = liftOf(fleetId, isLifted ? [pause.id] : [], asked);
    resumed(state, { ...nothing, decisions: [pause] });
    expect(runHolds(state)).toEqual(isLifted ? [] : [pause]);
  });

  const grown = { ...input, members: [...input.members, specOf('n4')] };

  test.each<[string, KeptCluster['input'], Setup, number]>([
    ['takes the stored members', grown, () => {}, 4],
    [
      'keeps its members if the stored policy differs',
      { ...grown, policy: { ...grown.policy, soakSeconds: 1 } },
      () => {},
      3,
    ],
    [
      'prefers its own amendment to the stored members',
      grown,
      (state) => (edit(state.controls).amendment = input.members),
      3,
    ],
  ])('a resumed rollout %s', (_what, stored, more, count) => {
    const state = cluster({}, byResume);
    more(state);
    resumed(state, kept({ input: stored }));
    expect([state.members.length, state.fleet.isAmended]).toEqual([count, false]);
  });

  test('a takeover repeats the stored skips, except for a member that is in progress or was removed [ROLL-9]', () => {
    const state = cluster({}, (one) => reports(one, 'n2'));
    const skips = ['n9', 'n1', 'n2'].map((member) => ({ member, givenUp: null }));
    resumed(state, kept({ skipped: [...skips, { member: 'n3', givenUp: asked }] }));
    expect(stagesOf(state)).toBe('skipped moving pending');
    expect(memberOf(state, 'n3').removal.givenUpAsGone).toEqual(asked);
    expect(nextAction(state, nowMs)).toEqual({ do: 'drop', member: 'n3' });
  });

  test.each([
    ['r-s1', expect.objectContaining({ ...asked, next: 'out' })],
    ['r-s2', null],
  ])('a stored rollback of %s applies only to that migration', (migrationId, back) => {
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    resumed(state, kept({ rollbacks: [{ ...asked, member: 'n2', migrationId, next: 'out' }] }));
    expect(memberOf(state, 'n2').back).toEqual(back);
  });

  test('a takeover tells members of a lifted pause, but retries no failed member [ROLL-6]', () => {
    const state = cluster({}, (one) => reports(one, 'n2', { waiting: waiting('failed') }));
    reports(state, 'n3', soaks);
    const pause = stand(state, 'paused');
    resumed(state, { ...nothing, decisions: liftOf(state.subject, [pause.id], asked) });
    expect(state.orders).toMatchObject(
      ['n2', 'n3'].map((to) => ({ to, order: { order: 'decide' } })),
    );
  });

  test('a rollout stores nothing before it has read its configuration', () => {
    const state = new ClusterState({ rollout: pinned, coordinator: fleetId }, nowMs);
    expect(storedCluster(state)).toBeUndefined();
  });

  test('a rollout stores no rollback for a member that has no migration', () => {
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    for (const name of ['n2', 'n3']) rollBack(state, name, asked);
    expect(storedCluster(state)?.run?.rollbacks).toEqual([
      { ...asked, member: 'n2', migrationId: 'r-s1', next: 'out' },
    ]);
  });
});
