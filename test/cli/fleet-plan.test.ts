import { setImmediate as turn } from 'node:timers/promises';

import { expect, test } from 'vitest';

import { planFleet } from '../../client/fleet-estimate.ts';
import { contractVersion } from '../../core/ids.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../schemas/cluster-rollout.ts';

function rolloutOn(cluster: string, host: string): ClusterRollout {
  const urisAt = (path: string) => {
    const uri = `local://${path}/${cluster}`;
    return { log: `${uri}/log`, meta: `${uri}/meta`, snapshot: `${uri}/snapshot` };
  };
  const members = [
    {
      member: 'n1',
      host,
      agentId: null,
      raftId: 'n1',
      source: urisAt('/old'),
      target: urisAt('/new'),
    },
  ];
  const policy = { target: 'local:///new/{cluster}' };
  const run = { contractVersion, rolloutId: 'r1', requestedBy: 'tests', policy };
  return clusterRolloutSchema.parse({ ...run, cluster, members });
}

test('a fleet’s plan checks clusters in parallel, unless they share a connected machine', async () => {
  const rollouts = [
    rolloutOn('a', 'h1'),
    rolloutOn('b', 'off'),
    rolloutOn('c', 'h1'),
    rolloutOn('d', 'off'),
  ];
  const asked = new Map<string, (error: Error) => void>();
  const progress: string[] = [];
  const planning = planFleet({
    fleet: 'f',
    rollouts,
    measure: 4,
    isConnected: async (host) => host !== 'off',
    clusters: { plan: ({ cluster }) => new Promise((_, reject) => asked.set(cluster, reject)) },
    onProgress: (pending) => progress.push(pending.join('')),
  });
  for (const silent of 'bdac') {
    await turn();
    expect([...asked.keys()].join('')).toBe(silent === 'c' ? 'abdc' : 'abd');
    asked.get(silent)?.(new Error(`${silent} is silent`));
  }
  const { clusters } = await planning;
  expect(clusters.map(({ refusals }) => refusals)).toEqual(
    ['a', 'b', 'c', 'd'].map((one) => [`${one} is silent`]),
  );
  expect(progress).toEqual(['abcd', 'acd', 'ac', 'c', '']);
});
