/** A request does no more than it names, and a fleet's headline follows a resume at once. */
import { expect, test } from 'vitest';

import type { ClusterStatus, FleetStatus } from '../../../workflows/messages.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { printed } = await import('../next-steps.ts');

const [prod, c1] = ['fleet/prod', 'cluster/c1'];

function headlineOf(fleet: ScriptedFleet, workflowId: string): string {
  return printed(fleet.server, fleet.status(workflowId) as FleetStatus).view.headline.text;
}

test('a finalize reaches only the clusters and members that it names', async () => {
  const fleet = await openFleet({ clusters: 2, finalize: 'manual', waves: [{ clusters: 2 }] });
  fleet.rollOut('fleet');
  await fleet.waits(prod, 'finalize');
  await fleet.request(prod, 'complete', { only: ['c2'] });
  await fleet.request(c1, 'complete', { only: ['n2'] });
  await fleet.pass(5 * minuteMs);
  expect(fleet.did('finalize').toSorted()).toEqual(['c1/n2', 'c2/n1', 'c2/n2', 'c2/n3']);
  await expect(fleet.request(prod, 'complete', { only: ['c1', 'c2'] })).rejects.toThrow(
    'c2 must be soaking',
  );
  await expect(fleet.request(c1, 'complete', { only: ['n2'] })).rejects.toThrow(
    'n2 must be soaking',
  );
  await fleet.request(prod, 'complete', { only: ['c1'] });
  expect(await fleet.ends(prod)).toBe('finalized');
});

test('the approval of a wave is refused once another wave waits', async () => {
  const waves = [1, 2, 3].map((clusters) => ({ clusters, name: `w${clusters}` }));
  const fleet = await openFleet({ clusters: 3, approval: 'per-wave', waves });
  fleet.rollOut('fleet');
  await fleet.waits(prod, 'wave-approval');
  await fleet.request(prod, 'approve', { waveName: 'w2' });
  await fleet.after('c2/n1 fence');
  await fleet.waits(prod, 'wave-approval');
  await expect(fleet.request(prod, 'approve', { waveName: 'w2' })).rejects.toThrow('but it is w3');
});

test('a fleet that is resumed after a failure is shown as in progress, although its failure budget is still spent', async () => {
  const fleet = await openFleet({ finalize: 'manual' });
  fleet.break('start c1/n2');
  fleet.rollOut('fleet');
  await fleet.waits(prod, 'budget');
  fleet.repair();
  await fleet.request(prod, 'resume');
  await fleet.after('c1/n3 fence');
  expect((fleet.status(prod) as FleetStatus).stage).toBe('budget-spent');
  expect(headlineOf(fleet, prod)).toBe('In progress');
});

test('just after its emergency stop is lifted, a fleet is shown as in progress, although a cluster still reports the pause', async () => {
  const fleet = await openFleet({ finalize: 'manual', soakSeconds: 0 });
  fleet.rollOut('fleet');
  await fleet.after('c1/n1 fence');
  await fleet.request(prod, 'stop');
  await fleet.pass(minuteMs);
  await fleet.lift(prod);
  await fleet.until(() => (fleet.status(prod) as FleetStatus).stage !== 'stopped');
  expect((fleet.status(prod) as FleetStatus).clusters[0]?.attention?.kind).toBe('paused');
  expect(headlineOf(fleet, prod)).toBe('In progress');
});

test('a member that an operator rolls back directly is shown as rolled back, not as failed', async () => {
  const fleet = await openFleet({ finalize: 'manual' });
  fleet.rollOut('cluster');
  await fleet.waits(c1, 'finalize');
  await fleet.request('replica/c1/n2', 'rollback', { reason: 'too slow' });
  await fleet.ends('replica/c1/n2');
  await fleet.pass(minuteMs);
  const { view } = printed(fleet.server, fleet.status(c1) as ClusterStatus);
  expect(view).toMatchObject({
    headline: { text: 'A member was rolled back' },
    waiting: { reason: expect.stringContaining('n2: operator rolled it back: too slow') },
    members: expect.arrayContaining([
      expect.objectContaining({
        member: 'n2',
        headline: expect.objectContaining({ text: 'Rolled back' }),
        inUse: 'memory://c1-n2',
      }),
    ]),
  });
});

test('a list does not show a fleet as in progress while one of its clusters has failed', async () => {
  const waves = [{ clusters: '100%' }];
  const fleet = await openFleet({ clusters: 2, waves, failureBudget: 1, soakSeconds: 3_600 });
  fleet.break('probe c1/n2');
  fleet.break('agent m4');
  const run = fleet.rollOut('fleet');
  await fleet.pass(3 * minuteMs);
  expect([fleet.status(run)?.waiting, fleet.listed(run)]).toEqual([null, 'attention']);
});
