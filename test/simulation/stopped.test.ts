import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { runSimulator, search } from './run-simulator.ts';
import { isExhaustive, seed } from '../setup/sampling.ts';

test.runIf(isExhaustive)('one seed gives one trace, and another seed another', async () => {
  const [first, again, other] = await Promise.all(
    ['1', '1', '2'].map((one) => runSimulator('--seed', one)),
  );
  expect(first?.output).toMatch(/fault .*the run has ended as/s);
  expect(again).toEqual(first);
  expect(other?.output).not.toEqual(first?.output);
});

test(
  'stopped migrations keep their guarantees under random faults [I10] [I17] [CUT-11] [CUT-12] [CUT-13] [CUT-14] [CUT-18] [CUT-20]',
  async () => {
    expect(await search('stopped', { first: seed, count: isExhaustive ? 120 : 3 })).toMatchObject({
      code: 0,
      failures: '',
    });
  },
  timeLimits.journey,
);
