/** A fleet whose cluster loses its workflow while it rolls back. */
import { expect } from 'vitest';

import { clusterWorkflowId } from '../../../core/ids.ts';
import type { FleetEnvironment } from './fleet-environment.ts';

export const lostRollback = {
  clusters: ['b'],
  withPrograms: [],
  runs: { 'fleet-lost-rollback': 'fleet/f' },
  record: loseRollback,
};

/** The agents are down, so that the rollback cannot end first. No operator resumes the fleet. */
async function loseRollback(fleet: FleetEnvironment): Promise<void> {
  const files = await fleet.files({ finalize: 'per-wave', soakSeconds: 600 });
  await fleet.cli('fleet', 'start', 'f', ...files, '--clusters', 'b', '--id', 'r');
  await fleet.untilCluster('b', 'all soak', ({ stage, members }) => {
    return stage === 'soaking' && members.every((one) => one.stage === 'soaking');
  });
  for (const machine of fleet.machines) await fleet.kill(machine);
  await fleet.client.rollback('f', 'test');
  await fleet.untilCluster('b', 'it rolls back', ({ stage }) => stage === 'rolling-back');
  await fleet.workflow(clusterWorkflowId('b')).terminate('test');
  await fleet.run(fleet.machines);
  expect(await fleet.outcome('f')).toBe('rolled-back');
  expect(await fleet.primaries('b')).toEqual(fleet.sources('b'));
}
