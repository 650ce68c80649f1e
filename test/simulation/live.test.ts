import { expect, test } from 'vitest';

import { runSimulator } from './run-simulator.ts';

const simulateLive = (...args: string[]) => runSimulator('--scenario', 'live', ...args);

test('one seed gives one trace of a live migration', async () => {
  const first = await simulateLive('--seed', '84000');
  expect(first.output).toMatch(/fault .*the run has ended as/s);
  expect(await simulateLive('--seed', '84000')).toEqual(first);
});

test('live migrations keep their guarantees under the faults of fixed seeds [I19] [DUAL-5] [DUAL-8] [CUT-11] [CUT-13]', async () => {
  const { code, output } = await simulateLive('--seed', '101', '--seeds', '120');
  const [failures, counts = ''] = output.split('runs that reached each');
  expect(failures).toBe('');
  expect(counts.match(/^ +0 .*/gm)).toBeNull();
  expect(code).toBe(0);
});
