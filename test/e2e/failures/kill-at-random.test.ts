import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { KillableFleet } from '../../soak/fleet/killable-fleet.ts';
import { runCampaign } from '../../soak/kill-campaign.ts';
import { seed } from '../../setup/sampling.ts';

/** More by QUORUMSHIFT_LONG=1. */
const kills = isLong ? 20 : 4;

describe.skipIf(missing('temporal'))('kill -9 at random moments', () => {
  let fleet: KillableFleet;

  beforeAll(async () => {
    const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
    fleet = await KillableFleet.start({ bin, machines: 3 });
  });

  afterAll(() => fleet?.close());

  test(
    'kills of agents, control worker and server, each inside a phase: every migration ends as without [OPS-1] [I13] [I17]',
    { timeout: timeLimits.journey },
    async () => {
      console.log(`seed ${seed}`);
      const log = (line: string) => console.log(line);
      const { hits, migrations } = await runCampaign(fleet, { kills, seed, log });
      expect(hits).toHaveLength(kills);
      expect(migrations).toBeGreaterThan(0);
    },
  );
});
