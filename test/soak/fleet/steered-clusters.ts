/** Simulated clusters whose machines answer late, so that requests and reports cross. */
import type { ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import { clusterNames, placed, SimulatedFleet, simulatedRollouts } from './simulated-fleet.ts';

interface Setting {
  readonly bin: string;
  readonly clusters: number;
  readonly delayMs: number;
  readonly seed: number;
  readonly log: (line: string) => void;
}

/** Said with each request, and told by a rollout that stopped for it. */
export const given = 'an operator tries it out';

const machines = 6;

/** @param policy besides that all soak until an operator finalizes them */
export async function withClusters(
  { bin, clusters, delayMs, seed, log }: Setting,
  policy: Readonly<Record<string, unknown>>,
  steer: (fleet: SimulatedFleet, rollouts: readonly ClusterRollout[]) => Promise<void>,
): Promise<void> {
  const rollouts = simulatedRollouts({
    names: clusterNames('c', clusters),
    members: 3,
    machines,
    rolloutId: 'r',
    policy: rolloutPolicySchema.parse({
      target: 'memory://new-{cluster}-{member}',
      soakSeconds: 3600,
      finalize: 'manual',
      ...policy,
    }),
  });
  const simulated = { failingShare: 0, delayMs, seed, entries: 20, machines: placed(rollouts) };
  const fleet = await SimulatedFleet.start({ bin, log, doomed: [], machines: simulated });
  try {
    await steer(fleet, rollouts);
  } finally {
    await fleet.close();
  }
}
