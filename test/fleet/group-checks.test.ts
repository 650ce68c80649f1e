import { describe, expect, onTestFinished, test } from 'vitest';

import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { eventually, statusOf } from '../e2e/eventually.ts';
import { missing } from '../setup/toolchain.ts';
import { placed, SimulatedFleet, simulatedRollouts } from '../soak/simulated-fleet.ts';

describe.skipIf(missing('temporal'))('members that move within a second', () => {
  test('are asked how they are before the next one is stopped, there and back [ROLL-3]', async () => {
    const policy = rolloutPolicySchema.parse({
      target: 'memory://new-{cluster}-{member}',
      soakSeconds: 0,
      finalize: 'manual',
    });
    const shape = { names: ['a'], members: 3, machines: 3 };
    const rollouts = simulatedRollouts({ ...shape, rolloutId: 'r', policy });
    const fleet = await SimulatedFleet.start({
      bin: process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '',
      machines: { failingShare: 0, seed: 1, entries: 5, machines: placed(rollouts) },
      doomed: [],
      log: () => {},
    });
    onTestFinished(() => fleet.close());
    const { client } = fleet;
    const snapshot = await fleet.snapshot(rollouts);
    await client.start({ fleet: 'f', rolloutId: 'r', snapshot, policy, requestedBy: 'test' });
    const hasMoved = async () => (await statusOf(client, 'f')).waiting?.kind === 'finalize';
    await eventually('all members to have moved', hasMoved);
    await client.rollback('f', 'a drill');
    expect(await client.result('f')).toMatchObject({ outcome: 'rolled-back' });

    const unasked = new Set<string>();
    const unaskedAtStops: string[][] = [];
    for (const { replica, activity, event } of await fleet.activities()) {
      if (event !== 'begin') continue;
      if (['start', 'start-back'].includes(activity)) unasked.add(replica);
      if (activity === 'readMember') unasked.delete(replica);
      if (['stop', 'rollback-stop'].includes(activity)) unaskedAtStops.push([...unasked]);
    }
    expect(unaskedAtStops).toEqual([[], [], [], [], [], []]);
  });
});
