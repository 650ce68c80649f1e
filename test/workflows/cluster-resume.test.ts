/** A rollout as it is resumed, gets a new workflow, joins a fleet or ends. */
import { expect, test } from 'vitest';

import { clusterAccounts } from '../../workflows/cluster/accounts.ts';
import { needBehindWait, needOfWait } from '../../workflows/cluster/attention.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { joinFleet } from '../../workflows/cluster/parts/fleet-link.ts';
import { becomeFinding, becomeRecording } from '../../workflows/cluster/parts/stages.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { receiveReport } from '../../workflows/cluster/results.ts';
import { rollBack } from '../../workflows/cluster/rollbacks.ts';
import { goingBack, showWait, stageOf } from '../../workflows/cluster/state.ts';
import { asked, reports, soaks, waiting } from './cluster-rows.ts';
import { cluster, edit, nowMs, report } from './situations.ts';

const operation = { ...asked, operationId: '1' };

test('a resume withdraws a signed finalize that the machine may have refused', () => {
  const state = cluster({}, (one) => (edit(one).signed = {}));
  const member = reports(state, 'n2', soaks);
  clusterRequests.complete.apply(state, operation);
  reports(state, 'n2', { ...soaks, waiting: waiting('failed') });
  expect(member.ordered.final).not.toBeNull();
  clusterRequests.resume.apply(state, operation);
  expect(member.ordered.final).toBeNull();
});

test('a member whose rollback was cancelled soaks again after a resume', () => {
  const state = cluster();
  const member = reports(state, 'n2', soaks);
  rollBack(state, 'n2', asked);
  reports(state, 'n2', { phase: 'rollback-stop', rollingBack: true });
  expect(reports(state, 'n2', soaks).stage).toBe('failed');
  clusterRequests.resume.apply(state, operation);
  reports(state, 'n2', soaks);
  expect(member.stage).toBe('soaking');
});

test('a member that has rolled back asks for no resume while others still roll back', () => {
  const state = cluster();
  const failed = () => clusterAccounts(state).filter(({ hasFailed }) => hasFailed);
  reports(state, 'n1', soaks);
  reports(state, 'n2', { outcome: 'rolled-back' });
  expect(failed()).toHaveLength(1);
  rollBack(state, null, asked);
  expect(failed()).toEqual([]);
});

test('a resume between the last rollback and the end migrates nobody again', () => {
  const state = cluster();
  reports(state, 'n1', soaks);
  rollBack(state, null, asked);
  reports(state, 'n1', { outcome: 'rolled-back' });
  clusterRequests.resume.apply(state, operation);
  expect(nextAction(state, nowMs)).toEqual({ do: 'end', outcome: 'rolled-back' });
});

test('a member whose rollback was cancelled counts as the newest cutover in the next', () => {
  const state = cluster();
  reports(state, 'n1', soaks);
  reports(state, 'n2', { phase: 'probe' });
  rollBack(state, 'n2', asked);
  reports(state, 'n2', { phase: 'rollback-stop', rollingBack: true });
  reports(state, 'n2', soaks);
  rollBack(state, null, asked);
  const order = goingBack(state).map(({ spec, stage, movedAs }) => [spec.member, stage, movedAs]);
  expect(order).toEqual([
    ['n2', 'soaking', 2],
    ['n1', 'soaking', 1],
  ]);
});

test('a new workflow waits for the store only until that counts as down', () => {
  const state = cluster({}, (one) => becomeFinding(one));
  edit(state).storing = { stage: 'reading', version: 0 };
  expect(nextAction(state, nowMs)).toEqual({ do: 'await-store' });
  edit(state.log).problem = { reason: 'it does not answer', sinceMs: nowMs };
  expect(nextAction(state, nowMs)).toEqual({ do: 'find-members' });
});

test.each([
  [null, 'r-s1'],
  ['rolled-back', null],
] as const)('it adopts a migration that reports the outcome %s: %s', (outcome, migrationId) => {
  const state = cluster({}, (one) => becomeFinding(one));
  receiveReport(state, report('n1', { outcome }), nowMs);
  expect(state.members[0]?.migrationId).toBe(migrationId);
});

test('a rollout that is recording its abandon no longer counts as moving', () => {
  const state = cluster({}, (one) => reports(one, 'n2'));
  expect(stageOf(state, nowMs)).toBe('moving');
  becomeRecording(state, asked.reason);
  expect(stageOf(state, nowMs)).toBe('finalizing');
});

test.each(['paused', 'finalize'] as const)(
  'only without a fleet does it notify of the wait %s',
  (kind) => {
    const state = cluster({}, (one) => showWait(one, { ...waiting('finalize'), kind }));
    expect(needBehindWait(state) ?? needOfWait(state)).toMatchObject({ kind });
    joinFleet(state, 'fleet/f');
    expect(needBehindWait(state) ?? needOfWait(state)).toBeNull();
  },
);
