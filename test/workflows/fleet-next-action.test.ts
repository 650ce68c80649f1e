import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

import { checkpointOf } from '../../workflows/fleet/checkpoint.ts';
import type { FleetCluster } from '../../workflows/fleet/clusters.ts';
import { nextAction } from '../../workflows/fleet/next-action.ts';
import { hasBegun, passPosition } from '../../workflows/fleet/parts/queue.ts';
import { fleetRequests } from '../../workflows/fleet/requests.ts';
import { failCluster, loseCluster, receiveReport } from '../../workflows/fleet/results.ts';
import { countsOf, type FleetState } from '../../workflows/fleet/state.ts';
import { fleetStatus, waitingOf } from '../../workflows/fleet/status.ts';
import type { SentClusterReport } from '../../workflows/messages.ts';
import { begin, candidate, fleet, nowMs, report, total } from './fleet-rows.ts';
import { continuation, continuedFrom } from './fleet-states.ts';
import { edit } from './situations.ts';
import { stand } from './standing.ts';

const named = (...positions: number[]) => positions.map((position) => `c${position}`);
const chosen = (...positions: number[]) => ({ do: 'begin', clusters: positions.map(candidate) });
const waits = { do: 'wait' };
const closed = { isOpen: false, changesAtMs: nowMs + 9, untilMs: nowMs + 9 };
const nightly = { windows: [{ from: '02:00', to: '04:00' }] };

type Row = readonly [string, object, (state: FleetState) => void, object, string | null];

/** A title, the policy and a setup, then the next action and the kind of wait that is shown. */
const rows: readonly Row[] = [
  [
    'a new fleet rollout first registers itself in the control store',
    {},
    (one) => (one.opening = { is: 'unopened' }),
    { do: 'open' },
    null,
  ],
  [
    'a restarted fleet first adopts the clusters that its earlier run began [OPS-6]',
    {},
    (one) => (one.opening = { is: 'adopting', from: 0 }),
    { do: 'adopt', from: 0 },
    null,
  ],
  ['the canary begins alone', {}, () => {}, chosen(0), null],
  [
    'the next wave begins once the canary has soaked',
    { waves: [{ clusters: 1 }, { clusters: '100%' }] },
    (one) => begin(one, 'soaked'),
    chosen(1, 2, 3),
    null,
  ],
  [
    'a wave is written to the audit log before its clusters begin [I18]',
    {},
    (one) => (edit(one.waves).announced = 0),
    { do: 'begin-wave', number: 0 },
    null,
  ],
  [
    'a fleet begins no more clusters than its concurrency limit allows',
    { waves: [{ clusters: '100%' }], concurrency: { clusters: 2 } },
    (one) => begin(one, 'under-way'),
    chosen(1),
    null,
  ],
  [
    'a fleet passes over a cluster whose machine is busy with another cluster',
    { waves: [{ clusters: '100%' }] },
    (one) => begin(one, 'under-way'),
    chosen(1, 2),
    null,
  ],
  [
    'with approval "per-wave", the next wave waits for approval [ROLL-6]',
    { approval: 'per-wave' },
    (one) => begin(one, 'soaked'),
    waits,
    'wave-approval',
  ],
  [
    'no cluster begins outside the maintenance windows',
    nightly,
    (one) => (one.window = closed),
    { ...waits, untilMs: nowMs + 9 },
    'window',
  ],
  ['a fleet checks its maintenance window', nightly, () => {}, { do: 'read-window' }, null],
  ['a paused fleet waits [OPS-3]', {}, (one) => stand(one, 'paused'), waits, 'paused'],
  ['a stopped fleet waits [OPS-3]', {}, (one) => stand(one, 'stopped'), waits, 'stopped'],
  [
    'no cluster begins once the failure budget is spent [ROLL-6]',
    { waves: [{ clusters: '100%' }] },
    (one) => failCluster(one, begin(one, 'under-way')[0] ?? fail(), 'broken'),
    waits,
    'budget',
  ],
  [
    'a failed cluster is retried when an operator resumes the fleet',
    {},
    (one) => (failed(one).retry = true),
    { do: 'retry', clusters: named(0) },
    'budget',
  ],
  [
    'a cluster whose workflow is lost for the first time is started again [OPS-6]',
    {},
    (one) => loseCluster(one, begin(one, 'under-way')[0] ?? fail(), 'gone'),
    { do: 'restart', clusters: named(0) },
    'failed',
  ],
  [
    'a fleet queries a cluster that has been silent for ten minutes',
    {},
    (one) => ((begin(one, 'under-way')[0] ?? fail()).heardMs = nowMs - 600_000),
    { do: 'ask', clusters: named(0) },
    null,
  ],
  [
    'a cluster that waits for its second step goes before clusters that have not begun',
    { waves: [{ clusters: '100%' }], concurrency: { clusters: 1 } },
    (one) => begin(one, 'between-steps', 'between-steps'),
    { do: 'begin-second-step', clusters: named(0) },
    null,
  ],
  [
    'with finalize "per-wave", a wave is finalized once all its clusters have soaked',
    { finalize: 'per-wave', waves: [{ clusters: 2 }, { clusters: '100%' }] },
    (one) => begin(one, 'soaked', 'soaked'),
    { do: 'finalize', wave: 'wave-1', clusters: named(0, 1) },
    null,
  ],
  [
    'a wave is not finalized if its failures have spent the budget [CUT-19]',
    { finalize: 'per-wave', waves: [{ clusters: 5 }, { clusters: '100%' }] },
    (one) => {
      const [, ...failed] = begin(one, 'soaked', 'failed', 'failed', 'failed', 'failed');
      for (const member of failed) member.counts = true;
    },
    waits,
    'budget',
  ],
  [
    'a cluster that has refused to finalize gets the order again after ten minutes [CUT-19]',
    { finalize: 'per-wave', waves: [{ clusters: 2 }, { clusters: '100%' }] },
    (one) => {
      const waiting = {
        kind: 'finalize',
        code: 'finalize.node-unhealthy',
        reason: '',
        remedy: '',
        sinceMs: 0,
      } as const;
      for (const member of begin(one, 'soaked', 'soaked')) member.finalizes = true;
      receiveReport(one, report(0, { stage: 'soaking', waiting }), nowMs - 600_000);
      receiveReport(one, report(1, { stage: 'soaking', waiting }), nowMs);
    },
    { do: 'finalize', wave: 'wave-1', clusters: named(0) },
    null,
  ],
  [
    'a wave is not finalized while one of its clusters still soaks',
    { finalize: 'per-wave', waves: [{ clusters: 2 }, { clusters: '100%' }] },
    (one) => begin(one, 'soaked', 'soaking'),
    waits,
    'soak',
  ],
  [
    'a fleet rolls back its latest clusters first, within its concurrency limit [CUT-5]',
    { concurrency: { clusters: 2 } },
    (one) => {
      begin(one, 'soaked', 'soaked', 'soaked');
      stand(one, 'rolled-back');
    },
    { do: 'roll-back', clusters: named(2, 1) },
    null,
  ],
  [
    'a fleet reads a cluster’s machines before its rollback if it does not know them',
    {},
    (one) => {
      for (const member of begin(one, 'soaked', 'soaked')) member.hosts = [];
      stand(one, 'rolled-back');
    },
    { do: 'read-machines', position: 1 },
    null,
  ],
  [
    'a cluster that loses its workflow in a rollback keeps its slot and is restarted [OPS-6]',
    { concurrency: { clusters: 1 } },
    (one) => loseInRollback(one, { lost: 0, beside: ['soaked'] }),
    { do: 'roll-back', clusters: named(0) },
    null,
  ],
  [
    'a cluster that loses its workflow twice in a rollback waits for an operator',
    {},
    (one) => loseInRollback(one, { lost: 1, beside: [] }),
    waits,
    'failed',
  ],
  [
    'a fleet reports a failure if its only remaining clusters failed to roll back',
    {},
    (one) => {
      failed(one).rollingBack = true;
      stand(one, 'rolled-back');
    },
    { do: 'wait' },
    'failed',
  ],
  [
    'a fleet records a cluster’s result before it forgets that cluster [OPS-4]',
    {},
    (one) => {
      begin(one, 'under-way');
      receiveReport(one, report(0, { stage: 'ended', outcome: 'finalized' }), nowMs);
    },
    { do: 'record' },
    null,
  ],
  [
    'a cluster that rolls back without a request counts against the failure budget',
    {},
    (one) => {
      begin(one, 'under-way');
      receiveReport(one, report(0, { stage: 'ended', outcome: 'rolled-back' }), nowMs);
    },
    waits,
    'budget',
  ],
  [
    'at its deadline, a fleet ends as partly migrated and begins no more clusters',
    { deadlineSeconds: 1 },
    (one) => (one.startedMs = nowMs - 2000),
    { do: 'end', outcome: 'partly' },
    'soak',
  ],
  [
    'a fleet ends as finalized once all its clusters are finalized',
    {},
    (one) => {
      for (let position = 0; position < total; position += 1) passPosition(one, position);
      one.tally.ended.finalized = total;
    },
    { do: 'end', outcome: 'finalized' },
    null,
  ],
];

function fail(): never {
  throw new Error('one has begun');
}

function failed(state: FleetState): FleetCluster {
  const [member = fail()] = begin(state, 'under-way');
  failCluster(state, member, 'broken');
  return member;
}

function loseInRollback(
  state: FleetState,
  { lost, beside }: { lost: number; beside: FleetCluster['standing'][] },
): void {
  const [member = fail()] = begin(state, 'under-way', ...beside);
  stand(state, 'rolled-back');
  loseCluster(state, Object.assign(member, { rollingBack: true, lost }), 'gone');
}

describe('a rollout of a fleet', () => {
  test.each(rows)('%s', (_situation, policy, more, expected, kind) => {
    const state = fleet(policy, more);
    const action = nextAction(state, nowMs);
    expect(action).toEqual(expect.objectContaining(expected));
    if (action.do === 'wait') expect(waitingOf(state, nowMs)?.kind ?? null).toBe(kind);
  });

  test('a fleet begins its next wave, and does not wait for a finalize, after a later cluster was skipped', () => {
    const waves = [{ clusters: 1 }, { clusters: 2 }, { clusters: '100%' }];
    const state = fleet({ waves, finalize: 'manual' }, (one) => begin(one, 'soaked'));
    passPosition(state, 9);
    expect(nextAction(state, nowMs)).toEqual(chosen(1));
    expect(waitingOf(state, nowMs)).toBeNull();
  });

  const forSlot = { kind: 'slot', reason: '', remedy: '', sinceMs: 0 } as const;
  test.each([
    ['failed before it knew its slot', { stage: 'failed', slotMs: 0 }, 1, 'under-way'],
    ['waited before it knew its slot', { waiting: forSlot, slotMs: 0 }, 60_000, 'under-way'],
    ['failed after it knew its slot', { stage: 'failed', slotMs: nowMs }, 1, 'failed'],
    ['failed, and will never hear of it', { stage: 'failed', slotMs: 0 }, 600_000, 'failed'],
  ] as const)(
    'a fleet derives the state of a cluster that %s from its report',
    (_, said, afterMs, standing) => {
      const state = fleet({}, () => {});
      const [member = fail()] = begin(state, 'under-way');
      member.namedSlotMs = nowMs;
      receiveReport(state, report(0, said), nowMs + afterMs);
      expect(member.standing).toBe(standing);
      expect(member.report).not.toHaveProperty('slotMs');
    },
  );

  test('a fleet keeps its state through continue-as-new, with soaking clusters in a short form', () => {
    const state = fleet({}, (one) => begin(one, 'soaking', 'under-way', 'failed'));
    const packed = continuation(state);
    const next = continuedFrom(packed);
    const kept = {
      queue: { ...state.queue, candidates: [], nextPage: state.queue.cursor },
      clusters: state.clusters.map((one) =>
        one.standing === 'soaking' ? Object.assign({}, one, { hosts: [] }) : one,
      ),
    };
    expect(next).toMatchObject(kept);
    expect(checkpointOf(next)).toEqual({ ...checkpointOf(state), approvedWaves: 9 });
    expect(packed).toContain('[0,"c0",1,"soaking"]');
  });

  test('a fleet’s state stays under 1 MB with 1,000 long failures, and keeps the full text of 20', () => {
    const reason = 'x'.repeat(4000);
    const waiting = { kind: 'stopped', reason, remedy: 'resume', sinceMs: nowMs } as const;
    const handedOver = (count: number) => {
      const state = fleet({}, (one) =>
        begin(one, ...Array.from({ length: count }, () => 'failed' as const)),
      );
      for (const one of state.clusters) one.report = report(one.position, { waiting, reason });
      return continuation(state);
    };
    expect(handedOver(1000).length).toBeLessThan(1_000_000);
    const [first] = continuedFrom(handedOver(20), nowMs + 1).clusters;
    // A reset of heardMs would keep a lost cluster from ever being queried.
    expect(first).toMatchObject({ report: { waiting, reason }, heardMs: nowMs });
  });

  test('a fleet knows which clusters have begun, in whatever order they began', () => {
    const order = fc.shuffledSubarray(Array.from({ length: 40 }, (_, n) => n));
    fc.assert(
      fc.property(order, (begun) => {
        const state = fleet({}, () => {});
        for (const position of begun) passPosition(state, position);
        expect(countsOf(state).begun).toBe(begun.length);
        for (let n = 0; n < 40; n += 1) expect(hasBegun(state, n)).toBe(begun.includes(n));
      }),
    );
  });
});

describe.each(['soaking', 'between-steps', 'under-way'] as const)(
  'the approval of the second wave, while the canary is %s [OPS-3]',
  (standing) => {
    const { check, apply } = fleetRequests.approve;
    const policy = { waves: [{ clusters: 1 }, { clusters: '100%' }], approval: 'per-wave' };

    test('a wave’s approval is refused before the fleet has asked for it', () => {
      const state = fleet(policy, (one) => begin(one, standing));
      expect(fleetStatus(state, nowMs).actions).not.toContain('approve');
      expect(() => check?.(state, {})).toThrow('a wave must be waiting');
    });

    test('a wave’s approval is accepted only once, and the wave still waits for the canary', () => {
      const state = fleet(policy, (one) => (edit(one.waves).asked = 1));
      const [canary = fail()] = begin(state, standing);
      expect(fleetStatus(state, nowMs).actions).toContain('approve');
      expect(() => check?.(state, {})).not.toThrow();
      apply(state, { by: 'test', operationId: 'approval', wave: 1 });
      expect(() => check?.(state, {})).toThrow('a wave must be waiting');
      expect(nextAction(state, nowMs).do).not.toBe('begin');
      canary.standing = 'soaked';
      expect(nextAction(state, nowMs)).toEqual(chosen(1, 2, 3));
    });
  },
);

test('a fleet advises a resume, not a wait, for the soak of a paused cluster [OPS-3]', () => {
  const state = fleet({}, (one) => begin(one, 'soaking'));
  expect(waitingOf(state, nowMs)?.remedy).toBe('wait');
  receiveReport(state, report(0, { stage: 'soaking', paused: true }), nowMs);
  expect(waitingOf(state, nowMs)?.remedy).toBe(
    'end the pause of c0 with "quorumshift fleet resume f --lift none"',
  );
});

test('a fleet names the cluster that has refused to finalize [CUT-19]', () => {
  const state = fleet({ waves: [{ clusters: 2 }] }, (one) => {
    for (const member of begin(one, 'soaked', 'soaked').slice(1)) member.hasRefused = true;
  });
  expect(waitingOf(state, nowMs)).toMatchObject({
    kind: 'finalize',
    reason: 'finalize was refused for c1',
  });
});

test('a canary that is deleted in its soak is replaced by one cluster, not by a wave [ROLL-7]', () => {
  const after = (more: Partial<SentClusterReport>) => {
    const policy = { waves: [{ clusters: 1 }, { clusters: '100%' }], finalize: 'manual' };
    const state = fleet(policy, (one) => begin(one, 'soaking'));
    const waiting = { kind: 'finalize', reason: 'it has soaked', remedy: '', sinceMs: 0 } as const;
    receiveReport(state, report(0, { stage: 'soaking', waiting, moved: 3, ...more }), nowMs);
    return nextAction(state, nowMs);
  };
  expect(after({})).toMatchObject(chosen(1, 2, 3));
  expect(after({ isDeleted: true })).toMatchObject(chosen(1));
});

test.each([
  [3, [1, 2, 3]],
  [0, [1]],
])(
  'once a canary’s replacement has soaked %i members, clusters %j begin [ROLL-7]',
  (moved, next) => {
    const policy = { waves: [{ clusters: 1 }, { clusters: '100%' }], finalize: 'manual' };
    const state = fleet(policy, (one) => begin(one, 'soaking'));
    edit(state.tally).hasSeenDeletion = true;
    const waiting = { kind: 'finalize', reason: 'it has soaked', remedy: '', sinceMs: 0 } as const;
    receiveReport(state, report(0, { stage: 'soaking', waiting, moved }), nowMs);
    expect(nextAction(state, nowMs)).toMatchObject(chosen(...next));
  },
);
