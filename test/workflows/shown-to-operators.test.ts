import { expect, test } from 'vitest';

import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { memberStatus } from '../../workflows/cluster/members.ts';
import { receiveReport } from '../../workflows/cluster/results.ts';
import { memberNamed } from '../../workflows/cluster/state.ts';
import { FleetCluster, reportOf } from '../../workflows/fleet/clusters.ts';
import { fleetRequests } from '../../workflows/fleet/requests.ts';
import { FleetState } from '../../workflows/fleet/state.ts';
import { fleetStatus } from '../../workflows/fleet/status.ts';
import { afterFailure } from '../../workflows/replica/results.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { applyRequest } from '../../workflows/shared/requests.ts';
import { cluster, edit, migration, nowMs, report, view } from './situations.ts';
import { decisionBy } from './standing.ts';
import { idsOf } from '../../core/decisions/decision.ts';
import { receiveReport as receiveInFleet } from '../../workflows/fleet/results.ts';

function failedIn(phase: 'start' | 'finalize'): ReplicaState {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
  edit(state).view = view(phase);
  const failure = {
    kind: 'other',
    reason: 'exit code 1: why',
    remedy: 'Repair it.',
    code: 'hook.failed',
  } as const;
  afterFailure(state, failure, { isResumed: false, nowMs });
  return state;
}

test('the advice after a failed start offers a rollback, but the advice after a failed finalize does not', () => {
  expect(failedIn('start').trouble.problem).toMatchObject({
    code: 'hook.failed',
    reason: 'exit code 1: why',
    remedy: 'Repair it. Or roll back to the source with "quorumshift rollback kv/n1".',
  });
  expect(failedIn('finalize').trouble.problem?.remedy).toBe('Repair it.');
});

test('a member that was unreachable during its copy is no longer shown as down in its soak', () => {
  const state = cluster();
  const member = memberNamed(state, 'n2');
  if (member === undefined) throw new Error('there is no n2');
  edit(member).migrationId = 'r-s1';
  receiveReport(state, report('n2', { seq: 1, phase: 'copy' }), nowMs);
  edit(member.checked).standing = { role: 'unreachable', lag: null, atMs: nowMs };
  receiveReport(state, report('n2', { seq: 2, phase: 'copy' }), nowMs);
  expect(memberStatus(member).standing?.role).toBe('unreachable');
  receiveReport(state, report('n2', { seq: 3, phase: 'soak' }), nowMs);
  expect(memberStatus(member).standing).toBeNull();
});

test('a fleet offers a resume if its earlier run has left a cluster paused', () => {
  const policy = rolloutPolicySchema.parse({ target: 'rocksdb:///{member}' });
  const request = { fleet: 'f', rolloutId: 'r', snapshot: 's', policy, requestedBy: 'test' };
  const state = new FleetState(request, nowMs);
  const listed = { position: 0, cluster: 'c0', begun: 1, hosts: ['m0'] };
  const member = new FleetCluster(listed, nowMs);
  edit(state).clusters = [member];
  expect(fleetStatus(state, nowMs).actions).not.toContain('resume');
  const decisions = [decisionBy('paused', state.subject)];
  receiveInFleet(state, { ...reportOf(member, 'r'), seq: 9, paused: true, decisions }, nowMs);
  state.orders = [];
  expect(fleetStatus(state, nowMs).actions).toContain('resume');
  const given = { by: 'test', operationId: 'o1', ends: idsOf(decisions) };
  applyRequest(state, fleetRequests, { name: 'resume', given });
  expect(state.orders).toMatchObject([{ to: 'c0', order: { order: 'resume' } }]);
});
