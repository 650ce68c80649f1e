/** A single migration and its group: when it may stop its node, and when it starts it again. */
import { describe, expect, test } from 'vitest';

import { consequencesOf } from '../../core/migration/failure-consequences.ts';
import type { Phase } from '../../core/phases.ts';
import { stopVerdict, type OwnSight } from '../../core/raft/stop-verdict.ts';
import {
  GroupState,
  nextAction as nextOfLock,
  takeRejoining,
  takeRequest,
} from '../../workflows/group/next-action.ts';
import { nextAction } from '../../workflows/replica/next-action.ts';
import { replicaRequests } from '../../workflows/replica/requests.ts';
import { afterFailure, afterRollbackCancelled, takeView } from '../../workflows/replica/results.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { replicaStatus } from '../../workflows/replica/status.ts';
import { asked, waits } from './cluster-rows.ts';
import { edit, migration, nowMs, raft, request, view, withFields } from './situations.ts';

const question = { member: 'n1', staysUp: false, isUnderWay: false, isRollback: true };
const silent: OwnSight = { raft: null, problem: 'no answer', hasAdapter: true };
const lock = { group: 'kv', requestId: 'r', requestedMs: nowMs, isGranted: true, reason: null };

/** n1's view of the voters n1, n2, and so on. */
function sight(...health: boolean[]): OwnSight {
  const members = health.map((healthy, i) => ({ raftId: `n${i + 1}`, voter: true, healthy }));
  return { raft: { ...raft('n1'), members }, problem: null, hasAdapter: true };
}

function owned(phase: Phase, seen = sight(true, true, true)): ReplicaState {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
  state.machine.ownership = { is: 'owned' };
  takeView(state, view(phase), nowMs);
  state.locks.groups = ['kv'];
  const verdict = { ...stopVerdict(seen, question), atMs: nowMs };
  edit(state).node = { hasAdapter: seen.hasAdapter, verdict };
  return state;
}

test.each([
  ['three healthy voters', sight(true, true, true), 'yes'],
  ['another voter is unhealthy', sight(true, true, false), 'no'],
  ['only it is unhealthy', sight(false, true, true), 'yes'],
  ['one other of five is unhealthy', sight(true, true, true, true, false), 'yes'],
  ['one other of four is unhealthy', sight(true, true, true, false), 'no'],
  ['one voter', sight(true), 'warning'],
  ['two voters', sight(true, true), 'warning'],
  ['two voters, of three before', { ...sight(true, true), voters: 3 }, 'no'],
  ['its adapter rates no peers', { ...silent, raft: raft('n1') }, 'warning'],
  ['it knows no leader', { ...silent, raft: { ...raft('n1'), leader: null } }, 'no'],
  ['it does not answer', silent, 'no'],
  ['it is sealed', { ...silent, absence: 'sealed' }, 'yes'],
  ['there is no adapter', { ...silent, hasAdapter: false }, 'yes'],
] as const)(
  'the verdict on stopping a member is right for this group: %s [AVAIL-1]',
  (_situation, seen, expected) => {
    const { refusals, warning } = stopVerdict(seen, question);
    expect(refusals.length > 0 ? 'no' : warning === null ? 'yes' : 'warning').toBe(expected);
  },
);

describe('a rollback', () => {
  test('that would cost the group its quorum waits without the lock, and can be cancelled [AVAIL-1]', () => {
    const state = withFields(owned('soak', sight(true, true, false)), { rollback: asked });
    expect(nextAction(state, nowMs)).toMatchObject(waits('lease', 'n3 is not healthy'));
    state.locks.held = [lock];
    expect(nextAction(state, nowMs)).toEqual({ do: 'release-locks' });
    replicaRequests.cancelRollback.apply(state, { ...asked, operationId: 'o' });
    expect(nextAction(state, nowMs)).toEqual({ do: 'withdraw-rollback' });
  });

  test('checks the group again if its stop comes late [AVAIL-1]', () => {
    const state = owned('rollback-stop');
    state.locks.held = [lock];
    expect(nextAction(state, nowMs).do).toBe('step');
    expect(nextAction(state, nowMs + 60_000).do).toBe('check-stop');
  });

  test('of a node without a process does not wait for the holder of the lock [AVAIL-2]', () => {
    const state = owned('soak', { ...silent, absence: 'no-process' });
    edit(state.decided).rollback = asked;
    state.locks.held = [{ ...lock, isGranted: false, reason: 'n2' }];
    expect(nextAction(state, nowMs)).toMatchObject({ do: 'request-lock', isForAbsent: true });
    state.node.hasAdapter = false;
    expect(nextAction(state, nowMs)).toEqual({ do: 'probe' });
  });

  test('keeps the reason of the machine, which decided before the operator', () => {
    const state = withFields(owned('validate'), { rollback: asked });
    takeView(state, view('discard', { rollbackReason: 'validation failed' }), nowMs);
    expect(replicaStatus(state).reason).toBe('validation failed');
  });
});

test('a sealed server is not finalized, and keeps the group’s lock [AVAIL-1]', () => {
  const state = withFields(owned('soak'), { complete: asked });
  expect(nextAction(state, nowMs)).toEqual({ do: 'read-node' });
  Object.assign(state.node, { readMs: nowMs, seal: { reason: 'it is sealed', sinceMs: nowMs } });
  expect(nextAction(state, nowMs)).toMatchObject(waits('soak', 'it is sealed'));

  const group = new GroupState({ group: 'kv' }, nowMs);
  takeRejoining(group, request('n1', { isRejoining: true }), nowMs);
  takeRequest(group, request('n2'));
  expect(nextOfLock(group, nowMs)).toEqual({ do: 'check-holders' });
});

describe('a step that is refused [AVAIL-3]', () => {
  const refuse = (state: ReplicaState, ...error: Parameters<typeof consequencesOf>) => {
    const failure = {
      kind: 'other',
      reason: 'why',
      remedy: '',
      ...consequencesOf(...error),
    } as const;
    afterFailure(state, failure, { isResumed: false, nowMs });
    state.locks.held = [lock];
    return nextAction(state, nowMs);
  };

  test.each([
    ['copy', 'io.failed', null, 'change-direction'],
    ['repoint', 'hook.failed', null, 'change-direction'],
    ['copy', 'location.missing', { side: 'target' }, 'change-direction'],
    ['copy', 'location.missing', { side: 'source' }, 'wait'],
    ['fence', 'replica.changed-by-hand', null, 'wait'],
    ['rollback-digest', 'migration.needs-choice', null, 'wait'],
    ['probe', 'hook.failed', null, 'wait'],
  ] as const)('in %s with %s %o leads to %s', (phase, code, details, next) => {
    expect(refuse(owned(phase), code, details).do).toBe(next);
  });

  test('in a rollback restarts the node on the target, where it waits for an operator', () => {
    const state = withFields(owned('rollback-digest'), { rollback: asked });
    expect(refuse(state, 'instance.stray-file', null)).toMatchObject({ to: 'forward' });
    afterRollbackCancelled(state);
    takeView(state, view('soak'), nowMs);
    state.locks.held = [];
    expect(nextAction(state, nowMs)).toMatchObject(
      waits('failed', 'runs on the target again: why'),
    );
    expect(state.decided.rollback).toEqual(asked);
  });
});
