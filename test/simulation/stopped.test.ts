import { expect, test } from 'vitest';

import { runSimulator } from './run-simulator.ts';

test('one seed gives one trace, and another seed another', async () => {
  const [first, again, other] = await Promise.all(
    ['1', '1', '2'].map((seed) => runSimulator('--seed', seed)),
  );
  expect(first?.output).toMatch(/fault .*the run has ended as/s);
  expect(again).toEqual(first);
  expect(other?.output).not.toEqual(first?.output);
});

test('stopped migrations keep their guarantees under the faults of fixed seeds [I10] [I17] [CUT-11] [CUT-12] [CUT-13] [CUT-14]', async () => {
  const { code, output } = await runSimulator('--seed', '1', '--seeds', '300');
  expect({ code, failures: output.split('runs that reached each')[0] }).toEqual({
    code: 0,
    failures: '',
  });
  expect(output.match(/^ +0 .*/gm)).toBeNull();
}, 600_000);
