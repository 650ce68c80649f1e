/** What happens to one server of a fleet's canary. Plain JSON. */
import type { z } from 'zod';

import type { rolloutPolicySchema } from '../../../schemas/rollout-policy.ts';
import { World } from '../world.ts';

/** The last two strike before the soak, and the others in it. */
export const fates = [
  'is switched off',
  'is switched off and dropped',
  'is given up and returns',
  'is replaced',
  'is rebuilt',
  'is lost and rebuilt later',
  'is rebuilt without a reboot',
  'has its cluster paused',
  'has its migration paused',
  'loses its agent in a step',
  'has another rollout',
] as const;

export interface Plan {
  readonly seed: number;
  readonly fate: (typeof fates)[number];
  /** The server's position in its cluster. */
  readonly victim: number;
  readonly delayMs: number;
  readonly hasLongHistories: boolean;
  readonly policy: z.input<typeof rolloutPolicySchema>;
}

/** Consecutive seeds go through all fates. */
export function planOf(seed: number): Plan {
  const world = new World(~seed);
  const shape = world.pick(['storage', 'binary'] as const);
  return {
    seed,
    fate: fates[seed % fates.length] ?? fates[0],
    victim: world.between(0, 2),
    delayMs: world.between(20_000, 200_000),
    hasLongHistories: world.oneIn(2),
    policy: {
      shape,
      target: 'memory://new-{cluster}-{member}',
      waves: [{ clusters: 1 }, { clusters: '100%' }],
      soakSeconds: 600,
      finalize: world.pick(['manual', 'per-cluster', 'per-wave'] as const),
      concurrency: { soaking: world.pick([null, null, 1]) },
      ...world.pick([{}, { skipBlockedAfterSeconds: 120 }, { deadlineSeconds: 3_600 }]),
      replica: { probeEverySeconds: world.pick([null, 150, 150]), probeFailures: null },
    },
  };
}
