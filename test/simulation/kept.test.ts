import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { chosenRuns, keptRuns } from './chosen-runs.ts';
import { runSimulator } from './run-simulator.ts';

test('each plan that once failed passes', { timeout: timeLimits.journey }, async () => {
  const chosen = chosenRuns();
  const plans = keptRuns().flatMap((name) =>
    chosen.includes(name) ? [] : `test/simulation/${name}`,
  );
  const { code, output } = await runSimulator('--replay', ...plans);
  expect(output.trim().split('\n')).toEqual(plans.map((plan) => `${plan}: passed`));
  expect(code).toBe(0);
});
