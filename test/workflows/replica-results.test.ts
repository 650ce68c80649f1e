/** How the machine's answers and an operator's requests change a migration's state. */
import { describe, expect, test } from 'vitest';

import type { StepAnswer } from '../../activities/contract.ts';
import type { Phase } from '../../core/phases.ts';
import { effectOf } from '../../workflows/replica/effect.ts';
import { replicaInvariants } from '../../workflows/replica/invariants.ts';
import { mayBeRescued } from '../../workflows/replica/keep-alive.ts';
import { nextAction } from '../../workflows/replica/next-action.ts';
import { groupFinding, sightOf } from '../../workflows/replica/node-checks.ts';
import { forgetRecord, isContested } from '../../workflows/replica/ownership.ts';
import { cancelReplica, replicaRequests } from '../../workflows/replica/requests.ts';
import { afterEnd, afterFailure, afterOwn, afterStep } from '../../workflows/replica/results.ts';
import { afterReversion, continueReverted } from '../../workflows/replica/reversion.ts';
import { afterRollCall } from '../../workflows/replica/second-agent.ts';
import { watchingSpace } from '../../workflows/replica/space-watch.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { replicaStatus } from '../../workflows/replica/status.ts';
import { untilSpared } from '../../workflows/replica/stop-rules.ts';
import { noteBeginning, noteEnd } from '../../workflows/replica/parts/steps.ts';
import { brokenInvariants } from '../../workflows/shared/invariants.ts';
import {
  edit,
  type Fields,
  migration,
  nowMs,
  proof,
  raft,
  view,
  withFields,
} from './situations.ts';
import { holdOf, liftOf } from '../../core/decisions/decision.ts';
import { isPaused } from '../../workflows/replica/decisions.ts';

const asked = { operationId: '1', by: 'ann', reason: 'a test' };
const failure = { kind: 'failed', reason: 'it failed', remedy: 'repair it' } as const;
const lock = { group: 'kv', requestId: '1', requestedMs: nowMs, isGranted: true, reason: null };

/** A migration that owns its replica in this phase, or has not begun if the phase is null. */
function at(phase: Phase | null, more: Fields<ReplicaState> = {}, policy = {}): ReplicaState {
  const state = new ReplicaState({ input: migration(policy), inputDigest: '' }, nowMs);
  if (phase !== null) afterOwn(state, { view: view(phase), control: null }, nowMs);
  return withFields(state, more);
}

describe('a step that must be repeated', () => {
  type Result = Pick<StepAnswer['result'], 'did' | 'outcome' | 'next'>;
  const held = { did: 'look', outcome: 'held', next: 'stop-again' } as const;
  const differs = { outcome: 'different', next: 'copy' } as const;

  /** @returns the position and the reason of each result after which an operator is asked */
  function askedAfter(results: readonly Result[]): unknown[] {
    const state = at('copy');
    return results.flatMap((result, i) => {
      const info = { reason: 'why', holders: 'pid 7' };
      edit(state.trouble).problem = null;
      afterStep(state, { result: { ...result, step: i, info }, view: view(result.next) }, nowMs);
      const { reason = null } = { ...state.trouble.problem };
      return reason === null ? [] : `${i + 1}: ${reason}`;
    });
  }

  test.for<readonly [Result, string[]]>([
    [held, [3, 6].map((n) => `${n}: processes still hold files of the replica: pid 7`)],
    [
      { ...differs, did: 'validate' },
      [2, 4, 6].map((n) => `${n}: 2 copies differed from their source: why`),
    ],
    [{ ...differs, did: 'rollback-digest' }, []],
    [{ ...differs, did: 'forward-digest' }, []],
    [
      { did: 'swap', outcome: 'stale', next: 'validate' },
      ['5: the result was "stale" 5 times: why'],
    ],
    [{ did: 'swap', outcome: 'lost', next: 'copy' }, ['5: the result was "lost" 5 times: why']],
  ])('a step that repeats %j needs an operator at its limit, if any', ([result, reasons]) => {
    expect(askedAfter(Array.from({ length: 6 }, () => result))).toEqual(reasons);
  });

  test.for(['look', 'rollback-look'] as const)(
    'the count of repeated "held" results is reset once the step %s has passed',
    (did) => {
      expect(askedAfter([held, held, { did, outcome: 'done', next: 'copy' }, held])).toEqual([]);
    },
  );
});

test.for([
  [10_000, 'its window had ended'],
  [10_001, 'the machine’s clock is ahead'],
] as const)('a cutover that is refused %i ms before its window’s end says why', ([ms, why]) => {
  const approval = { ...proof, by: 'ann', untilMs: nowMs + ms };
  const state = at('swap', { approval }, { approval: 'manual' });
  afterFailure(state, { ...failure, kind: 'too-late' }, { isResumed: false, nowMs });
  expect(nextAction(state, nowMs)).toHaveProperty(
    'waiting.reason',
    `the cutover needs approval of proof d; the last approval came too late: ${why}`,
  );
});

test('a validation that fails during the soak is recorded, but does not stop the migration', () => {
  const state = at('soak-validate');
  afterFailure(state, { ...failure, kind: 'other' }, { isResumed: false, nowMs });
  expect([state.trouble.problem, state.soak.problem]).toEqual([
    null,
    expect.stringContaining('it failed'),
  ]);
});

describe('taking the replica', () => {
  const complete = { by: 'ann', reason: '' };
  const reversion = { reason: '', obstacle: null, rollback: null, isAllowed: true };

  test.for([
    ['soak', {}, complete],
    ['soak', { reversion }, null],
    ['copy', {}, null],
  ] as const)(
    'on taking a replica in phase %s with %j, an early finalize becomes %j',
    ([phase, more, left]) => {
      const state = at(null, { complete, ...more });
      afterOwn(state, { view: view(phase), control: null }, nowMs);
      expect(state.decided.complete).toEqual(left);
    },
  );

  test.for([false, true])(
    'on taking a replica, a migration restores the machine’s pause unless it was lifted (%s) [OPS-16]',
    (isLifted) => {
      const holds = [{ kind: 'paused', by: 'ann', reason: '', atMs: 1 }] as const;
      const state = at(null);
      const { id } = holdOf(holds[0], state.subject);
      state.decisions = liftOf(state.subject, isLifted ? [id] : [], { by: 'ann' });
      const control = { paused: true, bytesPerSecond: 7, holds };
      afterOwn(state, { view: view('copy'), control }, nowMs);
      expect([isPaused(state), state.controls.bytesPerSecond]).toEqual([!isLifted, 7]);
    },
  );

  test.for([
    [view('soak'), {}, expect.stringContaining('adopted')],
    [null, {}, null],
  ] as const)(
    'a migration abandoned on its machine reports an adoption only if its record shows one (%$)',
    (row) => {
      const [found, more, reason] = row;
      const state = at(null, more);
      state.machine.ownership = { is: 'read', isContested: false, found };
      afterEnd(state, 'abandoned');
      expect([nextAction(state, nowMs), state.reason]).toEqual([
        { do: 'end', outcome: 'abandoned' },
        reason,
      ]);
    },
  );

  test('a migration ends as superseded if its record is gone', () => {
    const state = at('copy');
    state.machine.ownership = { is: 'read', isContested: true, found: null };
    expect(nextAction(state, nowMs)).toEqual({ do: 'end', outcome: 'superseded' });
  });

  test('a replica stays contested after its record is forgotten twice', () => {
    const { machine } = at('copy');
    expect(isContested(machine)).toBe(false);
    forgetRecord(machine);
    forgetRecord(machine);
    expect(isContested(machine)).toBe(true);
  });
});

describe('a reverted machine [CUT-20]', () => {
  test('a migration on a reverted machine cannot be continued before its record is read again', () => {
    const state = at('soak');
    continueReverted(state, 'ann');
    expect(state.reversion).toBeUndefined();
    afterReversion(state, failure);
    continueReverted(state, 'ann');
    expect(state.reversion).toMatchObject({ isAllowed: false });
  });

  test('a migration on a reverted machine refuses a finalize', () => {
    const state = at('soak');
    afterReversion(state, failure);
    expect(() => replicaRequests.complete.check?.(state, asked)).toThrow('it must be soaking');
  });

  test('a migration on a reverted machine may roll back, even in a phase that has no rollback', () => {
    const state = at('finalize');
    const rollBack = () => replicaRequests.rollback.check?.(state, asked);
    expect(rollBack).toThrow('neither finalized');
    afterReversion(state, failure);
    expect(rollBack).not.toThrow();
  });
});

describe('a request', () => {
  const refused = { problem: failure, rollback: asked };

  test('a refused rollback can be requested again, and cancelled only once', () => {
    const state = at('soak', refused);
    expect(() => replicaRequests.rollback.check?.(state, asked)).not.toThrow();
    replicaRequests.cancelRollback.check?.(state, asked);
    edit(state.decided).forward = asked;
    expect(() => replicaRequests.cancelRollback.check?.(state, asked)).toThrow('rolling back');
  });

  test('a finalize request replaces a refused rollback', () => {
    const state = at('soak', refused);
    replicaRequests.complete.apply(state, asked);
    expect(state.decided).toMatchObject({ rollback: null, complete: { by: 'ann' } });
    expect(state.trouble.problem).toBeNull();
  });

  test('an approval must name the current proof, and is refused for a member of a rollout', () => {
    const approve = (state: ReplicaState, given = proof) =>
      replicaRequests.approveCutover.check?.(state, { ...asked, ...given });
    expect(() => approve(at(null))).toThrow('none yet');
    expect(() => approve(at('swap'), { ...proof, generation: 2 })).toThrow('d (generation 3)');
    const member = at('swap');
    member.rollout.coordinator = 'cluster/kv';
    expect(() => approve(member)).toThrow('cluster/kv');
  });

  test('accepting a loss that is not offered is refused with the list of offered losses', () => {
    const state = at('start', { problem: failure, choices: ['source-lost', 'target-lost'] });
    expect(() =>
      replicaRequests.accept.check?.(state, { ...asked, loss: 'source-behind' }),
    ).toThrow('it offers source-lost and target-lost');
  });

  test.for([
    [null, { do: 'end', outcome: 'abandoned' }, null],
    ['copy', { do: 'find-groups' }, 'rollback'],
    ['soak', { do: 'wait', waiting: { kind: 'cancelled' } }, null],
  ] as const)('cancelling a migration in %s leads to %j', ([phase, action, requested]) => {
    const state = at(phase, { complete: asked });
    cancelReplica(state);
    expect(nextAction(state, nowMs)).toMatchObject(action);
    expect(replicaStatus(state).requested).toBe(requested);
  });

  test.for([
    ['before its cutover rolls back', {}, true],
    [
      'in its soak asks an operator',
      { soak: { startedMs: 0, watchedMs: 0, unwatchedMs: 0 } },
      false,
    ],
  ] as const)(
    'a resumed migration that has not read its record yet and is cancelled %s',
    ([, progress, rollsBack]) => {
      const state = at(null);
      state.earlier = { record: { generation: 1, lease: 1, step: 3 }, ...progress };
      cancelReplica(state);
      const rollback = rollsBack ? { by: 'cancel' } : null;
      expect(state.decided).toMatchObject({ abandon: null, rollback, cancelled: !rollsBack });
    },
  );
});

describe('the check of the group [AVAIL-2]', () => {
  const verdict = { refusals: [], isAbsent: false, warning: null };

  test.for([
    [{}, 'passed', 'the others are a majority'],
    [{ isAbsent: true }, 'passed', 'it does not vote now'],
    [{ warning: 'one voter' }, 'warning', 'one voter'],
  ] as const)('a group check with %j has the status %s', ([more, status, measured]) => {
    const remedy = status === 'passed' ? '' : expect.stringContaining('bear the stop');
    expect(groupFinding({ ...verdict, ...more })).toMatchObject({ status, measured, remedy });
  });

  test('a node counts as having an adapter if an earlier agent returns its Raft state', () => {
    const hasAdapter = (answer: object) =>
      sightOf(answer as Parameters<typeof sightOf>[0]).hasAdapter;
    expect([raft('n1'), null].map((one) => hasAdapter({ raft: one }))).toEqual([true, false]);
  });

  test('a migration skips its group check if a rollout or a recovery is responsible for it', () => {
    const next = (state: ReplicaState, isRollback: boolean) => {
      state.locks.groups = [];
      return untilSpared(state, { nowMs, isRollback })?.do;
    };
    const adopted = at('stop');
    expect(next(adopted, false)).toBe('check-stop');
    adopted.rollout.coordinator = 'cluster/kv';
    expect([next(adopted, false), next(adopted, true)]).toEqual([undefined, 'check-stop']);
    expect(next(at('soak', { node: { isVouchedFor: true } }), true)).toBeUndefined();
  });

  test.for([
    [{}, { do: 'probe' }],
    [{ probedMs: nowMs }, { do: 'wait' }],
    [{ failures: 1 }, { do: 'request-lock', isForAbsent: true }],
  ])(
    'before rolling back a node without an adapter, the probe state %j leads to %j',
    ([soak = {}, action = {}]) => {
      const node = { hasAdapter: false, verdict: { ...verdict, isAbsent: true, atMs: nowMs } };
      const state = at('soak', { node });
      Object.assign(state.soak, soak);
      Object.assign(state.locks, {
        groups: ['kv'],
        held: [{ ...lock, isGranted: false, reason: 'n2' }],
      });
      expect(untilSpared(state, { nowMs, isRollback: true })).toMatchObject(action);
    },
  );
});

test('free space is watched only while the node is on its target and its machine answers', () => {
  const wait = { do: 'wait', waiting: failure } as const;
  const isWatched = (phase: Phase, change: (state: ReplicaState) => unknown = () => {}) => {
    const shown = { space: { low: null, checkedMs: 0 }, waiting: { ...failure, sinceMs: 0 } };
    const state = at(phase, shown);
    change(state);
    return watchingSpace(state, wait, nowMs).do === 'watch-space';
  };
  expect([isWatched('soak'), isWatched('rollback-stop')]).toEqual([true, true]);
  expect([
    isWatched('rollback-fence'),
    isWatched('soak', ({ machine }) => (machine.away = { what: 'agent', retryAtMs: null })),
    isWatched('soak', (state) => (state.waiting = null)),
    isWatched('soak', (state) => Object.assign(state, { reversion: { isAllowed: false } })),
  ]).toEqual([false, false, false, false]);
});

test('a possible trim does not delay a migration’s end, and a failed trim is hidden if none is possible', () => {
  const low = { reason: 'it is low', mayTrim: true };
  const state = at('soak', { space: { low, checkedMs: nowMs } }, { allow: ['trim-source'] });
  const end = { do: 'end', outcome: 'abandoned' } as const;
  expect(watchingSpace(state, end, nowMs)).toBe(end);
  const failedTrim = { reason: 'a link', resumes: 0 };
  state.space = { low: { ...low, mayTrim: false }, checkedMs: nowMs, failedTrim };
  expect(replicaStatus(state).findings).toMatchObject([{ measured: 'it is low' }]);
});

test('if an agent reports no machine identity, the migration forgets the old one and repeats its preflight', () => {
  const state = at(null);
  Object.assign(state.machine, { computer: 'first boot', isChecked: true });
  afterRollCall(state, [{ agentId: 'a' }], nowMs);
  expect([state.machine.computer, state.machine.isChecked]).toEqual([undefined, false]);
});

test('a single migration is rescued only if its policy says so [AVAIL-6]', () => {
  const states = [at('copy'), at('copy', {}, { rescueAfterSeconds: 60 })];
  expect(states.map(mayBeRescued)).toEqual([false, true]);
});

test('a migration’s status lists each finished step, and shows downtime only for a stopped node', () => {
  const state = at('soak');
  for (const [i, phase] of (['stop', 'start', 'start', 'probe'] as const).entries()) {
    noteBeginning(state, phase, nowMs + i);
    noteEnd(state, { phase, outcome: 'done' }, nowMs + i + 1);
  }
  expect(replicaStatus(state).timeline).toHaveLength(5);
  expect(effectOf(state).effect).toEqual({ downtimeMs: 4 });
  state.view = view('soak', { mode: 'live' });
  expect(effectOf(state).effect).toBeUndefined();
});

test('a migration’s status shows a slow mirror, and offers a resume while two agents answer', () => {
  const state = at('soak');
  state.soak.writes = { check: 'writes', ok: true, measured: 'slow', limit: '', remedy: '' };
  expect(replicaStatus(state).actions).not.toContain('resume');
  state.machine.doubt = { waiting: failure, atMs: 0, afterMs: 0, clones: [] };
  const { findings, actions } = replicaStatus(state);
  expect([findings, actions.includes('resume')]).toEqual([[state.soak.writes], true]);
});

test.for<readonly [string, (state: ReplicaState) => unknown]>([
  ['runs, and has its record', (state) => (state.view = null)],
  ['runs, and has its record', (state) => (state.stage = 'preflight')],
  ['is not owned', (state) => Object.assign(state, { reversion: {} })],
  [
    'no soak begins',
    (state) => Object.assign(state, { stage: 'preflight', soak: { startedMs: 1 } }),
  ],
  ['each group once', (state) => (state.locks.held = [lock, lock])],
])('a bad migration state breaks the invariant "%s"', ([text, change]) => {
  const state = at('copy');
  expect(brokenInvariants(replicaInvariants, state)).toEqual([]);
  change(state);
  expect(brokenInvariants(replicaInvariants, state)).toContainEqual(expect.stringContaining(text));
});
