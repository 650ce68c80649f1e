import { expect, test } from 'vitest';

import { runSimulator } from './run-simulator.ts';

test('one seed gives one trace of a fleet', async () => {
  const seed = ['--scenario', 'fleet', '--seed', '1'];
  const [first, again] = await Promise.all([runSimulator(...seed), runSimulator(...seed)]);
  expect(first.output).toMatch(/fault .*the rollout has ended as/s);
  expect(again).toEqual(first);
});

test.each([
  ['cluster', '80'],
  ['fleet', '50'],
])(
  'rollouts of a %s keep their guarantees under the faults of fixed seeds [I14] [ROLL-3] [ROLL-6] [OPS-1] [OPS-3] [OPS-6]',
  async (scenario, seeds) => {
    const options = ['--scenario', scenario, '--seed', '1', '--seeds', seeds];
    const { code, output } = await runSimulator(...options);
    const failures = output.split('runs that reached each')[0];
    expect({ code, failures }).toEqual({ code: 0, failures: '' });
    expect(output.match(/^ +0 .*/gm)).toBeNull();
  },
);
