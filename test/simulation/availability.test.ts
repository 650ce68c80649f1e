import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { search } from './run-simulator.ts';
import { isExhaustive, seed } from '../setup/sampling.ts';

test(
  'a cluster keeps its quorum under random faults [I14] [AVAIL-1] [AVAIL-2] [AVAIL-3] [AVAIL-4] [AVAIL-5] [SITE-1] [SITE-2] [SITE-7]',
  async () => {
    expect(
      await search('availability', { first: seed, count: isExhaustive ? 15 : 2 }),
    ).toMatchObject({
      code: 0,
      failures: '',
    });
  },
  timeLimits.journey,
);
