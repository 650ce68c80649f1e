import { expect, onTestFinished, test } from 'vitest';

import { fleetWorkflowId } from '../../core/ids.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { eventually, statusOf } from '../e2e/eventually.ts';
import { missing } from '../setup/toolchain.ts';
import { placed, SimulatedFleet, simulatedRollouts } from '../soak/simulated-fleet.ts';

const names = ['a', 'b'];

test.skipIf(missing('temporal'))(
  'a fleet that continues as new knows why its clusters failed without asking them, and they go on',
  async () => {
    const policy = rolloutPolicySchema.parse({
      target: 'memory://new-{cluster}-{member}',
      waves: [{ clusters: '100%' }],
      concurrency: { perMachine: 2 },
      failureBudget: 2,
      soakSeconds: 0,
      finalize: 'per-cluster',
    });
    const rollouts = simulatedRollouts({ names, members: 3, machines: 3, rolloutId: 'r', policy });
    const fleet = await SimulatedFleet.start({
      bin: process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '',
      machines: { failingShare: 0, seed: 1, entries: 5, machines: placed(rollouts) },
      settings: { 'limit.historyCount.suggestContinueAsNew': 180 },
      doomed: names,
      log: () => {},
    });
    onTestFinished(() => fleet.close());
    const { client, temporal } = fleet;
    const snapshot = await fleet.snapshot(rollouts);
    await client.start({ fleet: 'f', rolloutId: 'r', snapshot, policy, requestedBy: 'test' });
    const failed = await eventually('both to fail', async () => {
      const { clusters } = await statusOf(client, 'f');
      return clusters.filter(({ waiting }) => waiting?.kind === 'stopped').length === 2 && clusters;
    });

    const newest = temporal.workflow.getHandle(fleetWorkflowId('f'));
    const { runId } = await newest.describe();
    await eventually('the next run', async () => {
      // It fills the history, and is nothing that a cluster hears of.
      await client.skip('f', 'no-such-cluster');
      return (await newest.describe()).runId !== runId;
    });
    const { clusters } = await statusOf(client, 'f');
    expect(clusters.map(({ reason }) => reason)).toEqual(failed.map(({ reason }) => reason));
    const { events } = await newest.fetchHistory();
    const sent = events?.filter(
      (one) => one.signalExternalWorkflowExecutionInitiatedEventAttributes,
    );
    expect(sent).toEqual([]);

    await fleet.mend();
    await client.resume('f');
    expect(await client.result('f')).toMatchObject({ outcome: 'finalized' });
  },
);
