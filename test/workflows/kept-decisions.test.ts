/** Operators' decisions hold, and quorum is kept, when several events coincide. */
import { describe, expect, test } from 'vitest';

import { liftOf } from '../../core/decisions/decision.ts';
import { standingFor } from '../../core/decisions/ledger.ts';
import type { Phase } from '../../core/phases.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { noteSkip, takeDecisions } from '../../workflows/cluster/decisions.ts';
import { runHolds } from '../../workflows/shared/decisions.ts';
import { nextAction as nextOfCluster } from '../../workflows/cluster/next-action.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { allFound, receiveReport } from '../../workflows/cluster/results.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { memberNamed, type ClusterState } from '../../workflows/cluster/state.ts';
import { stoppedRemedy } from '../../workflows/cluster/status.ts';
import { restoreFailures } from '../../workflows/cluster/stored-members.ts';
import { FleetCluster } from '../../workflows/fleet/clusters.ts';
import { nextAction as nextOfFleet } from '../../workflows/fleet/next-action.ts';
import { fleetRequests } from '../../workflows/fleet/requests.ts';
import { FleetState } from '../../workflows/fleet/state.ts';
import {
  grant,
  GroupState,
  nextAction as nextOfGroup,
  takeRequest,
} from '../../workflows/group/next-action.ts';
import type { MemberReport } from '../../workflows/messages.ts';
import { replicaAccount } from '../../workflows/replica/account.ts';
import { nextAction as nextOfReplica } from '../../workflows/replica/next-action.ts';
import { cancelReplica, replicaRequests } from '../../workflows/replica/requests.ts';
import { afterOwn } from '../../workflows/replica/results.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { applyRequest } from '../../workflows/shared/requests.ts';
import { fleetId, inFleet, memberOf } from './cluster-states.ts';
import {
  cluster,
  edit,
  migration,
  names,
  nowMs,
  report,
  request,
  view,
  withFields,
} from './situations.ts';
import { decisionBy, stand } from './standing.ts';

const by = 'test';
const asked = { by, reason: 'a test' };

describe('a replica', () => {
  function owned(phase: Phase, policy: object = {}): ReplicaState {
    const state = new ReplicaState({ input: migration(policy), inputDigest: '' }, nowMs);
    const held = { group: 'kv', requestId: 'r/1', requestedMs: nowMs, isGranted: true };
    state.machine.ownership = { is: 'owned' };
    Object.assign(state, { stage: 'running', view: view(phase) });
    edit(state).locks = {
      groups: ['kv'],
      held: phase === 'soak' ? [] : [{ ...held, reason: null }],
      stale: [],
      requests: 1,
    };
    return state;
  }

  test('a migration that is cancelled before its cutover rolls back, even after a failed step', () => {
    const state = owned('copy');
    edit(state.trouble).problem = { kind: 'failed', reason: 'the disk is full', remedy: '' };
    cancelReplica(state);
    expect(nextOfReplica(state, nowMs)).toEqual({ do: 'change-direction', to: 'rollback' });
  });

  test('resuming a member whose rollout is gone does not stop its node without approval', () => {
    const state = owned('stop');
    Object.assign(state.rollout, { coordinator: 'cluster/kv', isMember: true, isGone: true });
    stand(state, 'paused');
    state.waiting = { kind: 'paused', reason: 'an operator paused it', remedy: '', sinceMs: nowMs };
    applyRequest(state, replicaRequests, { name: 'resume', given: { by, operationId: 'o1' } });
    expect(nextOfReplica(state, nowMs)).toMatchObject({
      do: 'wait',
      waiting: { kind: 'approval' },
    });
  });

  test('a migration finalizes after its soak even if each probe takes as long as the probe interval', () => {
    const state = owned('soak', { soakSeconds: 60, probeEverySeconds: 5, finalize: 'auto' });
    // The last probe began 5 s ago, and has just answered that all is well.
    Object.assign(state.soak, { startedMs: nowMs - 3_600_000, probedMs: nowMs - 5_000 });
    state.node.readMs = nowMs;
    expect(nextOfReplica(state, nowMs)).toEqual({ do: 'step', phase: 'finalize' });
  });

  test('the status of a paused migration queries its machine only if the node may be down without a fence', () => {
    const asks = (phase: Phase): unknown =>
      replicaAccount(withFields(owned(phase), { stands: ['paused'] })).ask;
    expect([asks('copy'), asks('start'), asks('soak')]).toEqual([undefined, 'm1', undefined]);
  });

  test.each([[[]], [[{ kind: 'paused', by: 'cluster/kv', reason: '' }]]] as const)(
    'a new workflow takes over the pause that its machine has stored, with the holds %j',
    (holds) => {
      const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
      const control = { paused: true, bytesPerSecond: null, holds };
      afterOwn(state, { view: view('copy'), control }, nowMs);
      expect(runHolds(state)).toMatchObject([holds[0] ?? { by: 'an operator' }]);
    },
  );

  test('a migration that has ended reports its outcome, even if an abandon arrived meanwhile', () => {
    const state = owned('ended');
    edit(state.decided).abandon = stand(state, 'abandoned');
    expect(nextOfReplica(state, nowMs)).toEqual({ do: 'end', outcome: 'finalized' });
  });
});

describe('a cluster', () => {
  function begun(state: ClusterState, name: string, more: Partial<MemberReport>): void {
    const member = memberNamed(state, name);
    if (member === undefined) throw new Error(name);
    Object.assign(member, { migrationId: 'r-s1', contact: { ...member.contact, sinceMs: nowMs } });
    receiveReport(state, report(name, more), nowMs);
  }

  test('a cluster’s rollback skips a member that another migration has taken, and continues', () => {
    const state = cluster({}, (beforeCheck) => {
      begun(beforeCheck, 'n3', { phase: 'soak' });
      // The rollout was about to begin n2, but an operator's own migration had moved it.
      begun(beforeCheck, 'n2', { migrationId: 'by-hand', phase: 'soak' });
    });
    rollBack(state, null, asked);
    expect(memberNamed(state, 'n2')?.stage).toBe('skipped');
    expect(nextOfCluster(state, nowMs)).toMatchObject({ do: 'roll-back', member: 'n3' });
  });

  test('skipping a member ends a person’s rollback of that member, but not its pause', () => {
    const state = cluster();
    const member = memberOf(state, 'n2');
    const own = (['paused', 'rolled-back'] as const).map((kind) =>
      decisionBy(kind, 'replica/kv/n2'),
    );
    takeDecisions(state, own);
    noteSkip(state, member, { ...asked, operationId: 'o1' });
    const kinds = standingFor(state.decisions, 'replica/kv/n2').map(({ kind }) => kind);
    expect(kinds.toSorted()).toEqual(['paused', 'skipped']);
  });

  test('cancelling a member’s rollback ends the cluster’s rollback too, but not that of another member', () => {
    const state = cluster();
    begun(state, 'n2', { phase: 'soak' });
    const subjects = [state.subject, 'replica/kv/n2', 'replica/kv/n3'];
    const rollbacks = subjects.map((subject) => decisionBy('rolled-back', subject));
    takeDecisions(state, rollbacks);
    begun(state, 'n2', { seq: 2, phase: 'rollback-stop', rollingBack: true });
    begun(state, 'n2', { seq: 3, phase: 'soak' });
    const standing = standingFor(state.decisions, state.subject);
    expect(standing.map(({ subject }) => subject)).toEqual(['replica/kv/n3']);
  });

  test.each([
    ['copy', []],
    ['soak', ['decide']],
  ] as const)(
    'when a pause is lifted just before a rollback is ordered, a member in its %s gets the orders %j',
    (phase, orders) => {
      const state = cluster();
      const pause = stand(state, 'paused');
      begun(state, 'n2', { phase });
      rollBack(state, 'n2', asked);
      edit(state).orders = [];
      takeDecisions(state, liftOf(state.subject, [pause.id], { by }));
      expect(state.orders.map(({ order }) => order.order)).toEqual(orders);
    },
  );

  test('a stored failure does not apply to a member that has reached its soak since', () => {
    const state = cluster({}, (beforeCheck) => begun(beforeCheck, 'n3', { phase: 'soak' }));
    edit(state.takeover).failures = { failed: { n2: 'a hook', n3: 'a hook' } };
    restoreFailures(state);
    expect(['n2', 'n3'].map((name) => memberOf(state, name).stage)).toEqual(['failed', 'soaking']);
  });

  test('a cluster that learns of its fleet’s rollback begins no member before its turn', () => {
    const state = cluster({}, inFleet);
    expect(nextOfCluster(state, nowMs)).toMatchObject({ do: 'begin' });
    takeDecisions(state, [decisionBy('rolled-back', fleetId)]);
    expect(nextOfCluster(state, nowMs)).toMatchObject({ do: 'wait' });
  });

  test('a stopped cluster advises undoing a person’s rollback only if no failed member can be retried', () => {
    const state = cluster();
    takeDecisions(state, [decisionBy('rolled-back', 'replica/kv/n2')]);
    Object.assign(memberOf(state, 'n2'), { stage: 'rolled-back' });
    expect(stoppedRemedy(state)).toMatch(/^migrate it again with .* --lift /);
    Object.assign(memberOf(state, 'n3'), { stage: 'failed' });
    expect(stoppedRemedy(state)).toMatch(/^resume to try again/);
  });

  test('a cluster ends as rolled back even if an operator had to resume one member’s rollback', () => {
    const state = cluster();
    begun(state, 'n2', { phase: 'soak' });
    begun(state, 'n3', { phase: 'soak' });
    rollBack(state, null, asked);
    begun(state, 'n3', { seq: 2, phase: null, outcome: 'rolled-back', rollingBack: true });
    const waiting = { kind: 'failed', reason: 'a hook', remedy: '', sinceMs: nowMs } as const;
    begun(state, 'n2', { seq: 2, phase: 'rollback-stop', rollingBack: true, waiting });
    applyRequest(state, clusterRequests, { name: 'resume', given: { by, operationId: 'o1' } });
    begun(state, 'n2', { seq: 3, phase: null, outcome: 'rolled-back', rollingBack: true });
    expect(state.members.map(({ stage }) => stage)).toEqual([
      'skipped',
      'rolled-back',
      'rolled-back',
    ]);
    expect(nextOfCluster(state, nowMs)).toEqual({ do: 'end', outcome: 'rolled-back' });
  });

  test('a rollout does not restart a migration that was abandoned just as it was asked to report', () => {
    const state = cluster();
    begun(state, 'n2', {});
    const member = memberNamed(state, 'n2');
    if (member !== undefined) edit(member.contact).state = 'asked';
    begun(state, 'n2', { seq: 2, outcome: 'abandoned' });
    expect(nextOfCluster(state, nowMs)).toMatchObject({ do: 'handle-failure', member: 'n2' });
  });

  test('a new rollout workflow finds a member’s second attempt, although the record names the first', () => {
    const state = cluster();
    edit(state.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
    const member = memberNamed(state, 'n2');
    if (member === undefined) throw new Error('n2');
    const contact = { state: 'asked', sinceMs: nowMs, tries: 1, awaitsOutcome: true } as const;
    Object.assign(member, { migrationId: 'r-s1', stage: 'moving', contact });
    receiveReport(state, report('n2', { migrationId: 'r-s2', phase: null }), nowMs);
    expect(member).toMatchObject({ migrationId: 'r-s2', attempt: 2 });
    // The rollout attaches to the second attempt, and then has nothing else to wait for.
    expect(nextOfCluster(state, nowMs)).toEqual({ do: 'attach', member: 'n2' });
    edit(member.contact).sinceMs = nowMs;
    expect(nextOfCluster(state, nowMs)).toEqual({ do: 'go-on' });
  });

  test('a new rollout workflow waits for a rolled-back member to report its end, and then retries it', () => {
    const state = cluster();
    edit(state.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
    const member = memberNamed(state, 'n2');
    if (member === undefined) throw new Error('n2');
    const contact = { state: 'started', sinceMs: nowMs, tries: 0, awaitsOutcome: true } as const;
    Object.assign(member, { migrationId: 'r-s1', stage: 'moving', contact });
    // On a busy machine, the migration reports before it has read its record.
    receiveReport(state, report('n2', { migrationId: 'r-s1', phase: null }), nowMs);
    expect(nextOfCluster(state, nowMs)).toMatchObject({ do: 'wait', waiting: { kind: 'member' } });
    const end = { migrationId: 'r-s1', seq: 2, phase: null, outcome: 'rolled-back' } as const;
    receiveReport(state, report('n2', end), nowMs);
    expect(nextOfCluster(state, nowMs)).toEqual({ do: 'go-on' });
    allFound(state);
    expect(member).toMatchObject({ stage: 'pending', attempt: 2, migrationId: null });
  });

  test('a rollback of one member affects only that member, even while the rollout still looks for the others', () => {
    const state = cluster();
    edit(state.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
    for (const name of names) begun(state, name, { phase: 'soak' });
    rollBack(state, 'n2', asked);
    allFound(state);
    expect(
      state.members.filter(({ back }) => back !== null).map(({ spec }) => spec.member),
    ).toEqual(['n2']);
  });
});

describe('a fleet', () => {
  function fleet(): FleetState {
    const policy = rolloutPolicySchema.parse({
      target: 'rocksdb:///{member}',
      waves: [{ clusters: '100%' }],
    });
    const request = { fleet: 'f', rolloutId: 'r', snapshot: 's', policy, requestedBy: by };
    const state = new FleetState(request, nowMs);
    const opened = { opening: { is: 'fresh' }, total: 2, nextPage: null, announced: 9 } as const;
    const candidates = [0, 1].map((position) => {
      return { cluster: `c${position}`, hosts: [`m${position}`], position };
    });
    return withFields(state, { ...opened, candidates });
  }

  test('a fleet omits a cluster that an operator skips after the list of clusters was read', () => {
    const state = fleet();
    applyRequest(state, fleetRequests, {
      name: 'skip',
      given: { cluster: 'c1', by, operationId: 'o1' },
    });
    state.endings = [];
    expect(nextOfFleet(state, nowMs)).toMatchObject({ do: 'begin', clusters: [{ cluster: 'c0' }] });
    expect(state.queue.candidates.map(({ cluster }) => cluster)).toEqual(['c0']);
  });
});

test('a fleet’s resume sends nothing to a cluster that another rollout occupies', () => {
  const policy = rolloutPolicySchema.parse({ target: 'rocksdb:///{member}' });
  const request = { fleet: 'f', rolloutId: 'r', snapshot: 's', policy, requestedBy: by };
  const state = new FleetState(request, nowMs);
  const given = { position: 0, cluster: 'c0', begun: 1, hosts: ['m0'] };
  state.clusters = [Object.assign(new FleetCluster(given, nowMs), { standing: 'foreign' })];
  stand(state, 'paused');
  applyRequest(state, fleetRequests, { name: 'resume', given: { by, operationId: 'o1' } });
  expect(state.orders).toEqual([]);
});

test('the lock of a group answers a repeated request with the reason for its wait', () => {
  const state = new GroupState({ group: 'kv' }, nowMs);
  const first = request('n1');
  takeRequest(state, first);
  grant(state, first, nowMs);
  takeRequest(state, request('n2'));
  const reason = 'kv/n1 is being migrated';
  const check = { atMs: nowMs + 5, afterMs: 5 };
  Object.assign(state, { reason, check, answered: [{ requestId: 'n2/1', reason }] });
  // After 15 minutes n2 asks again, and has forgotten the answer.
  takeRequest(state, request('n2'));
  Object.assign(state, { check });
  expect(nextOfGroup(state, nowMs)).toMatchObject({ do: 'answer', reason });
});

test('a stored pause is sent to a soaking member, which may repeat its start [AVAIL-3]', () => {
  const state = cluster();
  Object.assign(memberNamed(state, 'n2') ?? {}, { migrationId: 'r-s1', stage: 'soaking' });
  takeDecisions(state, [decisionBy('paused', state.subject)]);
  expect(state.orders).toMatchObject([{ to: 'n2', order: { order: 'decide' } }]);
});
