import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { runSimulator, search } from './run-simulator.ts';
import { isExhaustive, seed } from '../setup/sampling.ts';

test.runIf(isExhaustive)('one seed gives one trace of a fleet', async () => {
  const options = ['--scenario', 'fleet', '--seed', '1'];
  const [first, again] = await Promise.all([runSimulator(...options), runSimulator(...options)]);
  expect(first.output).toMatch(/fault .*the rollout has ended as/s);
  expect(again).toEqual(first);
});

test.each([
  ['cluster', isExhaustive ? 25 : 2],
  ['fleet', isExhaustive ? 10 : 1],
])(
  'rollouts of a %s keep their guarantees under random faults [I14] [ROLL-3] [ROLL-6] [OPS-1] [OPS-3] [OPS-6]',
  async (scenario, count) => {
    expect(await search(scenario, { first: seed, count })).toMatchObject({ code: 0, failures: '' });
  },
);

test.runIf(isExhaustive)(
  '52 weekly runs end, serve every healthy cluster and report the others [ROLL-7]',
  { timeout: timeLimits.journey },
  async () => {
    expect(await search('year', { first: 1, count: 1 })).toEqual({
      code: 0,
      failures: '',
      unreached: [],
    });
  },
);

test.runIf(isExhaustive)(
  'an operator who looks only when notified ends every wait with the printed commands [OPS-14] [ROLL-7] [ROLL-9]',
  { timeout: timeLimits.journey },
  async () => {
    expect(await search('servers', { first: seed, count: 11 })).toEqual({
      code: 0,
      failures: '',
      unreached: [],
    });
  },
);
