import { describe, expect, test } from 'vitest';

import type { BindingView } from '../../../activities/contract.ts';
import { firstPhase, nextPhase, phaseNames, type Phase } from '../../../core/phases.ts';
import { situationOf } from '../../../core/situation/situation.ts';
import { currentProgress } from '../../../core/temporal/stalled-progress.ts';
import { clusterView } from '../../../core/view/cluster-view.ts';
import { progressView } from '../../../core/view/progress-view.ts';
import { replicaView, type ReplicaReport } from '../../../core/view/replica-view.ts';
import { clusterStatus } from '../../../workflows/cluster/status.ts';
import type { Waiting } from '../../../workflows/messages.ts';
import { afterStep, takeView } from '../../../workflows/replica/results.ts';
import { ReplicaState } from '../../../workflows/replica/state.ts';
import { replicaStatus } from '../../../workflows/replica/status.ts';
import { noteBeginning } from '../../../workflows/replica/parts/steps.ts';
import {
  cluster,
  type Fields,
  migration,
  nowMs,
  view,
  withFields,
} from '../../workflows/situations.ts';

const copying = {
  entriesDone: 10,
  entriesTotal: 100,
  bytesDone: 1024,
  bytesTotal: 4096,
  bytesPerSecond: 1024,
  paused: false,
};

function at(phase: Phase, more: Fields<ReplicaState> = {}, record: Partial<BindingView> = {}) {
  const state = new ReplicaState({ input: migration({ soakSeconds: 60 }), inputDigest: '' }, nowMs);
  state.stage = 'running';
  takeView(state, view(phase, record), nowMs);
  return withFields(state, more);
}

function seen(state: ReplicaState | null, more: Partial<ReplicaReport> = {}) {
  const replica = { cluster: 'kv', member: 'n1' };
  const status = state && replicaStatus(state);
  return replicaView({ replica, run: 'running', status, progress: null, ...more });
}

const waits = (kind: Waiting['kind']) => ({
  waiting: { kind, reason: 'why', remedy: 'how', sinceMs: nowMs },
});
const asked = { by: 'test', reason: 'a test' };
const back = { rollingBack: true };

function member(state: ReplicaState): ReplicaState {
  state.rollout.coordinator = 'cluster/kv';
  return state;
}

test('a member whose rollout is interrupted offers the resume of that rollout', () => {
  const subject = 'replica/kv/n1';
  const stored = { startedMs: 5, endedMs: null, holds: [] };
  const runs = [
    { subject, own: { subject, holds: [] } },
    { subject: 'cluster/kv', workflow: null, stored },
  ];
  const situation = situationOf({ subject, runs });
  expect(seen(member(at('swap', waits('approval'))), { situation })).toMatchObject({
    actions: expect.arrayContaining(['resume']),
    next: 'quorumshift cluster resume kv --if-interrupted',
  });
});

describe('the view of a migration', () => {
  const usual = 'pause rollback throttle abandon';
  const stands = 'pause resume rollback throttle abandon';
  const held = 'resume rollback throttle abandon';
  const soaks = 'pause rollback complete throttle abandon';
  test.each<readonly [ReplicaState, string, string, string | null]>([
    [at('stop', { view: null }), 'preflight', 'pause throttle abandon', null],
    [at('copy'), 'running', usual, null],
    [at('copy', { stands: ['paused'] }), 'pausing', held, 'resume kv/n1 --lift none'],
    [
      at('swap', { stands: ['paused'], ...waits('paused') }),
      'waiting-paused',
      held,
      'resume kv/n1 --lift none',
    ],
    [
      at('swap', waits('approval')),
      'waiting-approval',
      'pause approve rollback throttle abandon',
      'approve kv/n1 --proof d',
    ],
    [member(at('swap', waits('approval'))), 'waiting-rollout', usual, 'cluster status kv'],
    [at('start', waits('failed')), 'waiting-failed', stands, 'resume kv/n1 --lift none'],
    [at('copy', waits('host-unreachable')), 'waiting-host-unreachable', usual, 'doctor --host m1'],
    [at('soak', waits('soak')), 'waiting-soak', soaks, null],
    [at('soak-validate'), 'soaking', soaks, null],
    [at('soak', waits('finalize')), 'waiting-finalize', soaks, 'finalize kv/n1'],
    [at('soak', { rollback: asked }), 'rolling-back', 'pause throttle abandon', null],
    [at('discard', { rollback: asked }, back), 'rolling-back', 'pause throttle abandon', null],
    [at('finalize'), 'finalizing', 'abandon', null],
    [at('ended', { stage: 'ended', outcome: 'finalized' }), 'finalized', '', null],
    [at('ended', { stage: 'ended', outcome: 'rolled-back' }, back), 'rolled-back', '', null],
    [at('copy', { stage: 'ended', outcome: 'abandoned' }), 'abandoned', '', null],
  ])('migration view %# has its headline and actions', (state, headline, actions, next) => {
    const shown = seen(state);
    expect([shown.headline.state, shown.actions.join(' '), shown.next]).toEqual([
      headline,
      actions,
      next && `quorumshift ${next}`,
    ]);
  });

  test('the view of a paused copy says that it is paused, and estimates no remaining time', () => {
    const shown = seen(at('copy', { stands: ['paused'] }), {
      progress: { ...copying, paused: true },
    });
    expect(shown).toMatchObject({
      headline: { text: 'The node is down: paused' },
      progress: { leftMs: null },
    });
  });

  test('the view of a terminated migration offers no action, whatever its last status was', () => {
    expect(seen(at('swap', waits('approval')), { run: 'terminated' })).toMatchObject({
      headline: { state: 'terminated' },
      ...{ waiting: null, actions: [], next: null },
    });
  });

  test('if a migration’s status query fails, the view shows why, and the outcome if the run has ended', () => {
    const unanswered = { kind: 'timed-out', reason: 'it timed out' } as const;
    expect(seen(null, { unanswered })).toMatchObject({
      headline: { state: 'unknown' },
      unanswered: 'it timed out',
    });
    const ended = seen(null, { unanswered, run: 'completed', outcome: 'rolled-back' });
    expect(ended.headline.text).toBe('Rolled back');
  });

  test('the view of a finished live migration lists the live steps with their durations', () => {
    const state = at(firstPhase.live, {}, { mode: 'live' });
    let ms = nowMs;
    for (const did of ['mirror', 'validate', 'swap', 'probe', 'finalize'] as const) {
      if (did === 'finalize') expect(seen(state).soakEndsMs).toBe(ms + 60_000);
      takeView(state, view(did, { mode: 'live' }), ms);
      noteBeginning(state, did, ms);
      expect(seen(state).steps.filter((step) => step.phase === did)).toHaveLength(1);
      const next = nextPhase({ phase: did, direction: 'forward', mode: 'live' }, 'done');
      // The record of an ended migration names no mode, and agents then send the default.
      const record = view(next, { mode: next === 'ended' ? 'stopped' : 'live' });
      const result = { step: 1, did, next, outcome: 'done', info: {} } as const;
      ms += 10;
      afterStep(state, { result, view: record }, ms);
    }
    Object.assign(state, { stage: 'ended', outcome: 'finalized' });
    const { mode, steps } = seen(state, { run: 'completed' });
    expect(mode).toBe('live');
    expect(steps.map((one) => `${one.phase} ${(one.endedMs ?? 0) - (one.startedMs ?? 0)}`)).toEqual(
      ['mirror 10', 'validate 10', 'swap 10', 'probe 10', 'soak 0', 'finalize 10'],
    );
  });

  test('the view of a rollback lists no step that will not run', () => {
    const state = at('mirror', {}, { mode: 'live' });
    noteBeginning(state, 'mirror', nowMs);
    takeView(state, view('discard', { mode: 'live', ...back }), nowMs);
    expect(seen(state).steps.map((step) => `${step.phase} ${step.state}`)).toEqual([
      'mirror interrupted',
      'discard current',
      'probe-back pending',
    ]);
  });

  const notStopped = ['mirror', 'replace', 'replace-back', 'rollback-validate', 'ended'];
  test.each(phaseNames.filter((phase) => !notStopped.includes(phase)))(
    'the view of a migration in phase %s has exactly one current step',
    (phase) => {
      expect(seen(at(phase)).steps.filter(({ state }) => state === 'current')).toHaveLength(1);
    },
  );
});

test.each([
  [{}, '25 % of 4.0 KiB, 1.0 KiB/s, 3 s left'],
  [{ paused: true }, '25 % of 4.0 KiB, paused'],
  [{ bytesTotal: 0 }, '10 % of 100 entries, 1.0 KiB so far, 1.0 KiB/s'],
  [{ bytesTotal: 512 }, '10 % of 100 entries, 1.0 KiB so far, 1.0 KiB/s'],
  [{ bytesTotal: 0, entriesTotal: 0 }, '1.0 KiB so far, 1.0 KiB/s'],
])('the progress text for %o shows only the figures that are known', (more, text) => {
  expect(progressView({ ...copying, ...more }).text).toBe(text);
});

test.each([
  ['runs', true, 1_000, '25 % of 4.0 KiB, 1.0 KiB/s, 3 s left'],
  ['waits for a retry', false, 1_000, '25 % of 4.0 KiB, 0 B/s'],
  ['has lost its agent', true, 20_000, '25 % of 4.0 KiB, 0 B/s'],
])(
  'a copy that %s shows a rate and a remaining time only while it makes progress',
  (_what, taken, agoMs, text) => {
    const attempt = { taken, heartbeatAt: new Date(nowMs - agoMs).toISOString() };
    const progress = currentProgress(copying, { attempt, nowMs });
    expect(progress && progressView(progress).text).toBe(text);
  },
);

test.each([
  [['source-lost'], {}, /^quorumshift resume kv\/n1/],
  [['target-lost', 'target-behind'], {}, /^quorumshift resume kv\/n1/],
  [['source-lost'], { instead: 'rollback' }, /^quorumshift rollback kv\/n1$/],
  [['source-lost', 'target-lost'], {}, /^quorumshift accept kv\/n1 <source-lost\|target-lost>$/],
] as const)('with the losses %j and %j, a status advises %s [CUT-12]', (choices, more, next) => {
  const waiting = { ...waits('failed').waiting, ...more };
  const state = at('soak', { waiting, problem: waiting, choices });
  expect(seen(state).next).toMatch(next);
  const run = 'running';
  const migrations = [{ ...state.input, run, status: replicaStatus(state), progress: null }];
  const ofRollout = clusterView({ run, status: clusterStatus(cluster(), nowMs), migrations }).next;
  // Unless the member needs an operator's decision, the rollout gives its own advice.
  expect(ofRollout === seen(state).next).toBe(!next.source.includes('resume'));
});

test('the view of a paused migration says that its rollback waits for a resume', () => {
  const state = at('soak', { stands: ['paused'], rollback: asked, ...waits('paused') });
  expect(seen(state).waiting?.reason).toContain('nothing moves until you resume');
});

test('a rollout’s status shows a member’s alarm instead of saying that the sources are kept [DUAL-8]', () => {
  const state = member(at('soak', { alarms: ['rollback target lost: local:///a: it is full'] }));
  const run = 'running';
  const migrations = [
    { replica: state.input.replica, run, status: replicaStatus(state), progress: null },
  ] as const;
  const reason = 'all members have soaked; the sources are kept until finalize';
  const status = {
    ...clusterStatus(cluster(), nowMs),
    waiting: { ...waits('finalize').waiting, reason },
  };
  expect(clusterView({ run, status, migrations }).waiting?.reason).toBe(
    'all members have soaked; alarm on n1: rollback target lost',
  );
});
