import { readdirSync } from 'node:fs';

import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { runSimulator } from './run-simulator.ts';

const folder = 'test/simulation/kept';

test('each plan that once failed passes', { timeout: timeLimits.journey }, async () => {
  const plans = readdirSync(folder).map((name) => `${folder}/${name}`);
  const { code, output } = await runSimulator('--replay', ...plans);
  expect(output.trim().split('\n')).toEqual(plans.map((plan) => `${plan}: passed`));
  expect(code).toBe(0);
});
