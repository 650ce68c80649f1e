import { expect, test } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { chosenRuns, keptRuns } from './chosen-runs.ts';
import { runSimulator } from './run-simulator.ts';

/** Each part has a time limit of its own. */
const parts = [0, 1, 2, 3];

test.for(parts)(
  'each plan that once failed passes (part %i)',
  { timeout: timeLimits.journey },
  async (part) => {
    const chosen = chosenRuns();
    const others = keptRuns().filter((name) => !chosen.includes(name));
    const plans = others
      .filter((_, n) => n % parts.length === part)
      .map((name) => `test/simulation/${name}`);
    const { code, output } = await runSimulator('--replay', ...plans);
    expect(output.trim().split('\n')).toEqual(plans.map((plan) => `${plan}: passed`));
    expect(code).toBe(0);
  },
);
