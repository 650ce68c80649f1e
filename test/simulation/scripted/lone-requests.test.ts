/** Which requests a rollout refuses or ignores, and what the others leave alone. */
import { describe, expect, test } from 'vitest';

import type { ClusterState } from '../../../workflows/cluster/state.ts';
import type { Setup } from '../../workflows/cluster-states.ts';
import { openRollout } from './open-rollout.ts';

const { recordOf } = await import('./lone-rollout.ts');
const { clusterActions } = await import('../../../workflows/cluster/actions.ts');
const { amend } = await import('../../../workflows/cluster/amendment.ts');
const { holdQuestion } = await import('../../../workflows/cluster/hold-question.ts');
const { cancelCluster, takeOrder } = await import('../../../workflows/cluster/serving.ts');
const { liftOf } = await import('../../../core/decisions/decision.ts');
const { isHeld } = await import('../../../workflows/shared/decisions.ts');
const { HoldCheck } = await import('../../../workflows/shared/hold-check.ts');
const { clusterRequests } = await import('../../../workflows/cluster/requests.ts');
const { rollBack } = await import('../../../workflows/cluster/rollbacks.ts');
const states = await import('../../../workflows/cluster/state.ts');
const { asked, reports, soaks, waiting } = await import('../../workflows/cluster-rows.ts');
const {
  allSoak,
  finalized,
  fleetId,
  inFleet,
  memberOf,
  operation,
  refusal,
  shows,
  specOf,
  stagesOf,
} = await import('../../workflows/cluster-states.ts');
const { cluster, edit, nowMs } = await import('../../workflows/situations.ts');

const fails = { waiting: waiting('failed') };
const pinned = { kind: 'snapshot', snapshot: 'digest', cluster: 'kv' } as const;

/** n1 is finalized, n2 moves, and n3 is pending. */
function inProgress(policy: object = {}): ClusterState {
  return cluster(policy, (state) => [reports(state, 'n1', finalized), reports(state, 'n2')]);
}

describe('a refusal names its cause', () => {
  const { skip, rollback, amend: amendment } = clusterRequests;
  const back = { member: null, reason: '' };

  test('the skip of a finalized member is refused, even if that member has left the group', () => {
    expect(() => skip.check?.(inProgress(), { member: 'n1', departed: true })).toThrow(
      'Cannot skip n1 in cluster kv: the member must not be finalized, but n1 is finalized',
    );
  });

  test('a cluster’s rollback is refused if no member has started, unless the request asks to end the rollout in that case', () => {
    expect(() => rollback.check?.(cluster(), back)).toThrow(
      'Cannot roll back cluster kv: a member must have started and not be finalized, but none is',
    );
    expect(() => rollback.check?.(cluster(), { ...back, endsIfNone: true })).not.toThrow();
  });

  test('a repeated rollback of a member is refused, unless it brings a signed order [OPS-9]', () => {
    const state = inProgress();
    rollBack(state, 'n2', asked);
    const again = { ...back, member: 'n2' };
    expect(() => rollback.check?.(state, again)).toThrow('Cannot roll back n2 of cluster kv');
    expect(() => rollback.check?.(state, { ...again, signed: {} })).not.toThrow();
  });

  test('removing a member from a rollout is refused while it migrates, but accepted once it is finalized', () => {
    expect(() => amendment.check?.(inProgress(), { members: [specOf('n3')] })).toThrow(
      'Cannot remove n2 from cluster kv: its migration must be finalized or rolled back, but it is moving',
    );
    expect(() => amendment.check?.(inProgress(), { members: [specOf('n2')] })).not.toThrow();
  });
});

test('a member that joins a rollout needs no approval if the policy requires none', () => {
  const state = inProgress();
  amend(state, ['n2', 'n4'].map(specOf));
  expect([stagesOf(state), state.controls.approvedBy]).toEqual(['moving pending', 'test']);
});

describe('a skip', () => {
  test.each([
    { member: 'n2' },
    { member: 'n9' },
    { member: 'n9', departed: true },
    { member: 'n1', departed: true },
  ])('a skip that is outdated when it is applied changes nothing: %j', (given) => {
    const state = inProgress();
    clusterRequests.skip.apply(state, { ...operation, ...given });
    expect(state).toEqual(inProgress());
  });

  test('a member that another migration owns can be skipped, and gets no order from the rollout’s pause', () => {
    const state = cluster({}, (one) => reports(one, 'n2', { migrationId: 'by-hand' }));
    clusterRequests.pause.apply(state, operation);
    clusterRequests.skip.apply(state, { ...operation, member: 'n2' });
    expect([stagesOf(state), state.orders]).toEqual(['pending skipped pending', []]);
  });

  test('skipping a member clears the refusal of an earlier finalize', () => {
    const state = cluster({}, (one) => (edit(one.finalizing).refusal = refusal));
    clusterRequests.skip.apply(state, { ...operation, member: 'n2' });
    expect(state.finalizing.refusal).toBeUndefined();
  });
});

describe('a resume', () => {
  test.each([
    [{ lift: [] }, 'failed'],
    [{}, 'failed'],
  ])(
    'a cluster’s resume with %j leaves a failed member that has its own pause in the stage %s [OPS-16]',
    (form, stage) => {
      const state = cluster({}, (one) => reports(one, 'n2', fails));
      const holds = [recordOf('paused', 'replica/kv/n2')];
      edit(memberOf(state, 'n2').details).account = { subject: 'replica/kv/n2', holds };
      clusterRequests.resume.apply(state, { ...operation, ...form });
      expect(memberOf(state, 'n2').stage).toBe(stage);
    },
  );

  test.each([
    ['soak', null],
    ['finalize', { by: 'ada', sentMs: 1 }],
  ] as const)('a resume withdraws a signed finalize until it begins (%s)', (phase, final) => {
    const state = cluster({}, (one) => (edit(one).signed = {}));
    edit(reports(state, 'n2', { ...fails, phase }).ordered).final = { by: 'ada', sentMs: 1 };
    clusterRequests.resume.apply(state, operation);
    expect(memberOf(state, 'n2').ordered.final).toEqual(final);
  });

  test('a resume clears the failure that a rollout shows', () => {
    const state = cluster({}, (one) => shows(one, 'failed'));
    clusterRequests.resume.apply(state, operation);
    expect(state.waiting).toBeNull();
  });

  test.each([
    ['has lost its run', { failed: true }, 'moving'],
    ['is finalized', finalized, 'finalized'],
    ['has failed, and still runs', fails, 'failed'],
    ['has rolled back', { phase: 'ended', outcome: 'rolled-back' }, 'failed'],
  ] as const)('resuming a member that %s restarts it only if lost', (_how, sent, stage) => {
    const state = cluster({}, (one) => reports(one, 'n2', sent));
    clusterRequests.continuePart.apply(state, { ...operation, part: 'n2' });
    expect(memberOf(state, 'n2').stage).toBe(stage);
  });
});

describe('a cluster of a fleet', () => {
  const amended: Setup = (state) => {
    inFleet(state);
    edit(state.fleet).isAmended = true;
  };

  test.each([
    ['ada', 'ada'],
    [fleetId, null],
  ])('an amended cluster counts a queued approval by %s as given by %s', (by, approved) => {
    const state = cluster({ approval: 'per-wave' }, amended);
    clusterRequests.approve.apply(state, { ...operation, by });
    expect(state.controls.approvedBy).toBe(approved);
  });

  test.each([
    [{ order: 'approve' }, ''],
    [{ order: 'resume', rolloutId: 'another' }, ''],
    [{ order: 'resume', rolloutId: 'r' }, 'resume'],
    [{ order: 'abandon', reason: '', ifUnread: true }, ''],
    [{ order: 'abandon', reason: '' }, 'abandon'],
  ] as const)('an amended cluster audits its fleet’s order %j as "%s"', async (order, line) => {
    const rollout = openRollout();
    const state = cluster({}, amended);
    await rollout.does(state, ({ log }) => takeOrder(state, log, { ...operation, ...order }));
    expect(rollout.audited).toBe(line);
  });

  const hold = recordOf('paused', fleetId);

  test.each([
    [hold.id, false],
    ['another', true],
  ])('after the lift of %s, a late stored pause holds a cluster: %s [OPS-20]', async (id, held) => {
    const rollout = openRollout();
    const state = cluster({}, inFleet);
    rollout.answers['recallRun'] = () => ({ decisions: [hold] });
    const decisions = liftOf(fleetId, [id], { by: 'bob', atMs: 2 });
    await rollout.does(state, async ({ log }) => {
      takeOrder(state, log, { ...operation, order: 'decide', decisions });
      await new HoldCheck(state, holdQuestion(state)).ask();
    });
    expect(isHeld(state)).toBe(held);
  });
});

describe('a rollout that has not read its configuration', () => {
  test.each([fleetId, null])(
    'a rollout that has not read its configuration refuses a pause, and reports an abandon to its fleet (%s) or by a notification',
    async (fleet) => {
      const rollout = openRollout();
      rollout.answers['readClusterRollout'] = () => new Promise(() => {});
      await rollout.start({ rollout: { ...pinned, rolloutId: 'r' }, coordinator: fleet });
      await expect(rollout.send('pause')).rejects.toThrow(
        'Cannot pause cluster kv: it must have started, but it is still loading its configuration',
      );
      expect(rollout.reports).toEqual([]);
      await rollout.send('abandon');
      const result = { outcome: 'abandoned', reason: 'a test', members: {} };
      expect(rollout.run.closing).toEqual({ as: 'completed', result });
      expect(rollout.reports.at(-1)?.['outcome']).toBe(fleet ? 'abandoned' : undefined);
      expect(rollout.notified).toEqual(
        fleet ? [] : ['the rollout r has ended: abandoned (a test)'],
      );
    },
  );

  test.each([
    [null, 'r', 'start'],
    [recordOf('abandoned'), undefined, ''],
  ])(
    'a rollout takes its id from the configuration, unless it was abandoned while it read that (abandon: %j)',
    async (abandon, id, lines) => {
      const rollout = openRollout();
      const state = new states.ClusterState({ rollout: pinned, coordinator: fleetId }, nowMs);
      rollout.answers['readClusterRollout'] = async () => {
        await rollout.world.sleep(15_000);
        edit(state.controls).abandon = abandon;
        return cluster().rollout;
      };
      await rollout.does(state, async (run) => clusterActions['read-rollout'](run, {}));
      expect([state.rollout?.rolloutId, rollout.audited]).toEqual([id, lines]);
    },
  );
});

test('the query clusterStanding names no wait while the rollout checks its group again', async () => {
  const rollout = openRollout();
  const state = cluster({}, (one) => [shows(one, 'health'), (edit(one.checks).group = null)]);
  rollout.silent.add('n3');
  await rollout.start(state);
  const waitsFor = () => [rollout.status.waiting?.kind, rollout.run.query('clusterStanding')];
  expect(waitsFor()).toMatchObject(['health', { waitsFor: null }]);
  await rollout.pass(10_000);
  expect(waitsFor()).toMatchObject(['health', { waitsFor: 'health' }]);
});

describe('the end of a rollout', () => {
  test('cancelling a cluster’s workflow ends the rollout as abandoned, and neither finalizes nor rolls back a member', async () => {
    const rollout = openRollout();
    await rollout.start(cluster({}, allSoak));
    expect(rollout.run.query('clusterStanding')).toMatchObject({ waitsFor: 'finalize' });
    rollout.run.cancel();
    await rollout.pass(5_000);
    const result = { outcome: 'abandoned', reason: 'workflow cancelled' };
    expect(rollout.run.closing).toMatchObject({ result });
    const told = ['n1 decide', 'n2 decide', 'n3 decide'];
    expect([rollout.audited, rollout.orders]).toEqual(['start abandon end', told]);
  });

  test.each<[string, Setup]>([
    [
      'abandoned',
      (state) => (edit(state.controls).abandon = { ...recordOf('abandoned'), ...asked }),
    ],
    ['rolled-back', (state) => rollBack(state, null, asked)],
  ])('a late pause or cancel leaves the outcome %s', async (outcome, ends) => {
    const rollout = openRollout();
    rollout.silent.add('store');
    await rollout.start(cluster({}, ends));
    rollout.run.cancel();
    await expect(rollout.send('pause')).rejects.toThrow(
      'Cannot pause cluster kv: it must not have ended, but it is recording its outcome',
    );
    rollout.silent.clear();
    await rollout.pass(10_000);
    expect(rollout.run.closing).toMatchObject({ result: { outcome, reason: asked.reason } });
    expect(rollout.audited).toBe(outcome === 'abandoned' ? 'end' : 'start end');
  });

  test('a cancellation just after an abandon keeps the abandon’s author', async () => {
    const state = cluster({}, (one) => (edit(one.controls).abandon = recordOf('abandoned')));
    await openRollout().does(state, ({ log }) => cancelCluster(state, log));
    expect(state.controls.abandon).toEqual(recordOf('abandoned'));
  });

  test('a cancelled rollout answers a request that is still being checked before it closes', async () => {
    const rollout = openRollout();
    await rollout.start(cluster({}, (one) => [allSoak(one), inFleet(one)]));
    rollout.silent.add('n1');
    const given = { ...operation, member: 'n1', departed: true };
    const answer = rollout.send('skip', given).catch(String);
    rollout.run.activate(100, () => rollout.run.cancel());
    expect(await answer).toContain('Cannot give up n1 in cluster kv');
    await rollout.pass(1_000);
    expect(rollout.run.closing).toMatchObject({ result: { outcome: 'abandoned' } });
  });

  test('a start with a conflicting input fails only after the store has forgotten that input [OPS-17]', async () => {
    const rollout = openRollout();
    const state = cluster({}, (one) => reports(one, 'n2', soaks));
    edit(state.takeover).conflict = { of: 'record', difference: 'the policy differs' };
    rollout.answers['keepRun'] = () => rollout.fail('unexpected', 'the disk is full');
    await rollout.start(state);
    expect([rollout.audited, rollout.run.closing]).toEqual(['start refuse-start', null]);
    delete rollout.answers['keepRun'];
    await rollout.pass(60_000);
    expect(rollout.requestsOf('keepRun').at(-1)).toMatchObject({ id: 'r', run: null });
    expect(rollout.run.closing).toMatchObject({ error: { type: 'rollout.conflict' } });
  });
});
