import { describe, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { missing } from '../../setup/toolchain.ts';
import { runFleetOperator } from '../../soak/fleet/fleet-operator.ts';
import type { OperatorCampaign } from '../../soak/fleet/steered-clusters.ts';
import { runOperators } from '../../soak/operator-campaign.ts';

const long = { timeout: 900_000 };

const campaign: OperatorCampaign = {
  bin: process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '',
  clusters: isLong ? 24 : 4,
  actions: isLong ? 20 : 8,
  delayMs: 300,
  seed: Number(process.env['QUORUMSHIFT_SEED'] ?? 5),
  patienceMs: 600_000,
  log: () => {},
};

/** Each throws by itself, and says what was done and how the rollout stands. */
describe.skipIf(missing('temporal'))('steered at random, while machines answer late', () => {
  test(
    'no rollout of a cluster stops unasked, and each ends finalized [OPS-1] [OPS-3] [ROLL-5] [ROLL-6]',
    long,
    () => runOperators(campaign),
  );

  test('no cluster of a fleet fails, and the fleet ends finalized [OPS-1] [OPS-3]', long, () =>
    runFleetOperator(campaign),
  );
});
