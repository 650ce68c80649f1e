import { describe, expect, test } from 'vitest';

import { clusterView } from '../../../core/view/cluster-view.ts';
import { fleetView } from '../../../core/view/fleet-view.ts';
import { tallyText } from '../../../core/view/wave-view.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import { nextAction } from '../../../workflows/cluster/next-action.ts';
import { rollBack } from '../../../workflows/cluster/rollbacks.ts';
import type { ClusterState } from '../../../workflows/cluster/state.ts';
import { clusterStatus } from '../../../workflows/cluster/status.ts';
import { FleetCluster, type Standing } from '../../../workflows/fleet/clusters.ts';
import { passPosition } from '../../../workflows/fleet/parts/queue.ts';
import { countEnded } from '../../../workflows/fleet/parts/tally.ts';
import { endCluster } from '../../../workflows/fleet/results.ts';
import { FleetState, leaveOut, shownWave } from '../../../workflows/fleet/state.ts';
import { fleetStatus } from '../../../workflows/fleet/status.ts';
import { asked, asksToCutOver, reports, soaks, waiting } from '../../workflows/cluster-rows.ts';
import {
  cluster,
  edit,
  type Fields,
  names,
  nowMs,
  uris,
  withFields,
} from '../../workflows/situations.ts';

const formOf = (request: string): string => (request === 'resume' ? ' --lift none' : '');

describe('the view of a cluster', () => {
  const allSoak = (state: ClusterState) => names.map((name) => reports(state, name, soaks));
  const rows: readonly (readonly [string, (state: ClusterState) => void, string, string | null])[] =
    [
      [
        'moving',
        (state) => reports(state, 'n2'),
        'pause approve skip rollback throttle abandon',
        null,
      ],
      [
        'waiting-paused',
        (state) => withFields(state, { stands: ['paused'] }) && reports(state, 'n2'),
        'resume approve skip rollback throttle abandon',
        'resume',
      ],
      [
        'waiting-approval',
        (state) => (edit(reports(state, 'n2', asksToCutOver).checked).mode = 'live'),
        'pause approve skip rollback throttle abandon',
        'approve',
      ],
      [
        'failed',
        (state) =>
          (edit(reports(state, 'n2', { waiting: waiting('failed') }).failure).isHandled = true),
        'pause resume approve skip rollback throttle abandon',
        'resume',
      ],
      ['waiting-finalize', allSoak, 'pause rollback complete abandon', 'finalize'],
      [
        'finalizing',
        (state) =>
          allSoak(state).map((one) => (edit(one.ordered).final = { by: 'test', sentMs: nowMs })),
        'abandon',
        null,
      ],
      [
        'rolling-back',
        (state) => [allSoak(state), rollBack(state, null, asked)],
        'pause abandon',
        null,
      ],
      [
        'partly',
        (state) => Object.assign(state.stages, { lifecycle: { is: 'ended', outcome: 'partly' } }),
        '',
        null,
      ],
    ];

  test.each(rows)(
    'the view of a cluster in the state %s has that headline and the matching actions',
    (headline, prepare, actions, next) => {
      const state = cluster({ approval: 'per-cluster' }, prepare);
      const action = state.stages.lifecycle.is === 'ended' ? null : nextAction(state, nowMs);
      if (action && 'waiting' in action)
        edit(state).waiting = { ...action.waiting, sinceMs: nowMs };
      const view = clusterView({
        run: 'running',
        status: clusterStatus(state, nowMs),
        migrations: [],
      });
      expect([view.headline.state, view.actions.join(' '), view.next]).toEqual([
        headline,
        actions,
        next && `quorumshift cluster ${next} kv${formOf(next)}`,
      ]);
      expect(view).toMatchObject({ from: 'local', to: 'rocksdb:///{member}' });
    },
  );

  test('the view of an abandoned cluster shows its members as independent, not in their last phase', () => {
    const state = cluster({}, (begun) => reports(begun, 'n2'));
    const status = { ...clusterStatus(state, nowMs), outcome: 'abandoned' };
    const { members } = clusterView({ run: 'completed', status, migrations: [] });
    expect(members[0]).toMatchObject({ headline: { state: 'independent' }, phase: null });
  });
});

describe('the view of a fleet', () => {
  type Step = (state: FleetState) => void;
  const listed = [0, 1, 2].map((position) => ({ cluster: `c${position}`, hosts: [], position }));

  const begin =
    (position: number, standing: Standing): Step =>
    (state) => {
      passPosition(state, position);
      const given = { cluster: `c${position}`, hosts: [], position, begun: position };
      const others = state.clusters.filter((one) => one.position !== position);
      state.clusters = [...others, Object.assign(new FleetCluster(given, nowMs), { standing })];
    };
  const end =
    (outcome: 'finalized' | 'rolled-back' | 'partly'): Step =>
    (state) => {
      for (const member of state.clusters) {
        endCluster(state, member, { outcome, reason: null });
        countEnded(state, outcome);
      }
      state.clusters = [];
    };
  const set =
    (changes: Fields<FleetState>): Step =>
    (state) =>
      void withFields(state, changes);
  const skipRest: Step = (state) => leaveOut(withFields(state, { skip: ['c1', 'c2'] }));
  const second = [begin(0, 'soaked'), set({ approved: 2 }), begin(1, 'under-way')];
  // A paused cluster reports that it soaks, although it had soaked.
  const canaryPauses = begin(0, 'soaking');

  /** A canary and a wave of two, after these steps of its workflow. */
  function statusAfter(steps: readonly Step[]) {
    const waves = [{ clusters: 1 }, { clusters: '100%' }];
    const given = { target: 'rocksdb:///{member}', waves, approval: 'per-wave' };
    const policy = rolloutPolicySchema.parse(given);
    const request = { fleet: 'f', rolloutId: 'r', snapshot: 's', policy, requestedBy: 'test' };
    const state = withFields(new FleetState(request, nowMs), { total: 3, candidates: listed });
    state.opening = { is: 'fresh' };
    state.storing.stage = 'stored';
    for (const step of steps) {
      step(state);
      edit(state.waves).reached = shownWave(state);
    }
    return fleetStatus(state, nowMs);
  }

  test.for(['stopped', 'paused'] as const)(
    'the view of a paused or stopped fleet says that its rollback waits for a resume (%#)',
    (held) => {
      const viewWith = (changes: Fields<FleetState>) =>
        fleetView({ run: 'running', status: statusAfter([...second, set(changes)]) });
      expect(viewWith({ stands: [held] }).waiting?.reason).not.toContain('rollback');
      expect(viewWith({ stands: [held, 'rolled-back'] })).toMatchObject({
        waiting: { reason: expect.stringContaining('nothing moves until you resume') },
        next: 'quorumshift fleet resume f --lift none',
      });
    },
  );

  test.each<readonly [string, readonly Step[], string, string, string | null]>([
    ['running', [begin(0, 'under-way')], '*running pending', '1 in progress, 2 not started', null],
    [
      'waiting-wave-approval',
      [begin(0, 'soaked')],
      'soaking *waiting-approval',
      '1 soaking, 2 not started',
      'approve',
    ],
    [
      'waiting-paused',
      [...second, set({ stands: ['paused'] }), canaryPauses],
      'soaking *waiting-paused',
      '1 soaking, 1 in progress, 1 not started',
      'resume',
    ],
    [
      'waiting-stopped',
      [...second, set({ stands: ['stopped'] }), canaryPauses],
      'soaking *stopped',
      '1 soaking, 1 in progress, 1 not started',
      'resume',
    ],
    [
      'waiting-finalize',
      [begin(0, 'soaked'), skipRest],
      'soaking skipped',
      '1 soaking, 2 skipped',
      'finalize',
    ],
    [
      'rolling-back',
      [begin(0, 'under-way'), set({ stands: ['rolled-back'] })],
      '*rolling-back pending',
      '1 in progress, 2 not started',
      null,
    ],
    [
      'rolled-back',
      [
        ...second,
        set({ stands: ['rolled-back'] }),
        end('rolled-back'),
        set({ outcome: 'rolled-back' }),
      ],
      'rolled-back rolled-back',
      '2 rolled back, 1 not started',
      null,
    ],
    [
      'partly',
      [begin(0, 'soaked'), end('partly'), skipRest, set({ outcome: 'partly' })],
      'partly skipped',
      '1 partly migrated, 2 skipped',
      null,
    ],
    [
      'finalized',
      [...second, begin(2, 'soaked'), end('finalized'), set({ outcome: 'finalized' })],
      'finalized finalized',
      '3 finalized',
      null,
    ],
  ])('a fleet that is %s shows its waves and counts', (headline, steps, waves, counts, next) => {
    const view = fleetView({ run: 'running', status: statusAfter(steps) });
    const shown = view.waves.map((wave) => `${wave.isCurrent ? '*' : ''}${wave.headline.state}`);
    expect([
      view.headline.state,
      shown.join(' '),
      view.counts && tallyText(view.total, view.counts),
      view.next,
    ]).toEqual([
      headline,
      waves,
      `3 clusters: ${counts}`,
      next && `quorumshift fleet ${next} f${formOf(next)}`,
    ]);
  });

  test('the view of an abandoned fleet shows its waves and clusters as independent', () => {
    const status = statusAfter([...second, set({ outcome: 'abandoned' })]);
    const { waves } = fleetView({ run: 'completed', status });
    const shown = waves.flatMap((wave) => [wave, ...wave.clusters]);
    expect(shown.map(({ headline }) => headline.state)).toEqual(Array(4).fill('independent'));
  });

  test('the view of a fleet shows the policy’s throttle until an operator removes it', () => {
    const limit = (steps: Parameters<typeof statusAfter>[0]) => {
      const status = statusAfter(steps);
      const replica = { ...status.policy.replica, bytesPerSecond: 1000 };
      const policy = { ...status.policy, replica };
      return fleetView({ run: 'running', status: { ...status, policy } }).bytesPerSecond;
    };
    expect([limit([]), limit([set({ isLimitRemoved: true })])]).toEqual([1000, null]);
  });

  test('the view of a fleet names its skipped clusters even without the control store [ROLL-7]', () => {
    const status = statusAfter([begin(0, 'soaked'), skipRest]);
    const skipped = { headline: { state: 'skipped' }, reason: 'an operator skipped it' };
    expect(fleetView({ run: 'completed', status }).waves[1]?.clusters).toMatchObject([
      { cluster: 'c1', ...skipped },
      { cluster: 'c2', ...skipped },
    ]);
  });

  test('the view of a fleet warns of a cluster whose workflow task keeps failing, but not of a slow one [OPS-14]', () => {
    const silent = { run: 'running', status: null, migrations: [] };
    const slow = { kind: 'timed-out', reason: 'it is slow' } as const;
    const stuck = {
      kind: 'failed',
      reason: 'its task keeps failing',
      remedy: 'Replace it',
    } as const;
    const { notes } = fleetView(
      { run: 'running', status: statusAfter(second) },
      {
        reports: [
          { ...silent, cluster: 'c0', unanswered: slow },
          { ...silent, cluster: 'c1', unanswered: stuck },
        ],
      },
    );
    expect(notes).toEqual(['cluster c1 does nothing, because its task keeps failing. Replace it']);
  });

  test('the view of a fleet that is rolling back offers neither approve nor finalize', () => {
    const status = statusAfter([begin(0, 'soaked'), set({ stands: ['rolled-back'] })]);
    expect(fleetView({ run: 'running', status }).actions).toEqual([
      'pause',
      'stop',
      'throttle',
      'abandon',
    ]);
  });

  test('the view of a fleet lists each wave’s clusters with the states of their members', () => {
    const members = [{ member: 'n1', host: 'm1', source: uris }];
    const result = { outcome: 'finalized', reason: null };
    const pinned = listed.map(({ cluster }) => ({ cluster, members, result: null }));
    const steps = [begin(0, 'soaked'), end('finalized'), begin(1, 'under-way')];
    const status = clusterStatus(
      cluster({}, (state) => reports(state, 'n2')),
      nowMs,
    );
    const { waves } = fleetView(
      { run: 'running', status: statusAfter(steps) },
      {
        pinned: [{ cluster: 'c0', members, result }, ...pinned.slice(1)],
        reports: [{ cluster: 'c1', run: 'running', status, migrations: [] }],
      },
    );
    const states = waves.map(({ clusters }) =>
      clusters.map((one) => [one.canSkip, ...one.members.map(({ headline }) => headline?.state)]),
    );
    expect(states).toEqual([
      [[false, 'finalized']],
      [
        [false, 'moving', 'pending', 'pending'],
        [true, 'pending'],
      ],
    ]);
  });
});
