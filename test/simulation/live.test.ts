import { expect, test } from 'vitest';

import { runSimulator, search } from './run-simulator.ts';
import { isExhaustive, seed } from '../setup/sampling.ts';

const simulateLive = (...args: string[]) => runSimulator('--scenario', 'live', ...args);

test('one seed gives one trace of a live migration', async () => {
  const first = await simulateLive('--seed', '84000');
  expect(first.output).toMatch(/fault .*the run has ended as/s);
  expect(await simulateLive('--seed', '84000')).toEqual(first);
});

test('live migrations keep their guarantees under random faults [I19] [DUAL-5] [DUAL-8] [CUT-11] [CUT-13]', async () => {
  const count = isExhaustive ? 50 : 3;
  expect(await search('live', { first: seed, count })).toMatchObject({ code: 0, failures: '' });
});
