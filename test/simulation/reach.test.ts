import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { search } from './run-simulator.ts';

test.for([
  { scenario: 'stopped', first: 1, count: 300 },
  { scenario: 'live', first: 101, count: 120 },
  { scenario: 'cluster', first: 1, count: 80 },
  {
    scenario: 'fleet',
    first: 161,
    count: 59,
    also: [
      'cancelled-member-soaks-in-a-fleet-rollback',
      'server-of-a-fleet-is-repaired-in-a-pause',
    ],
  },
  { scenario: 'availability', first: 1, count: 50 },
])(
  '$count seeds of $scenario reach every situation, and pass',
  { timeout: timeLimits.journey },
  async ({ scenario, ...seeds }) => {
    expect(await search(scenario, seeds)).toEqual({ code: 0, failures: '', unreached: [] });
  },
);
