import { expect, test } from 'vitest';

import { sample } from '../setup/sampling.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { chosenRuns, keptRuns } from './chosen-runs.ts';
import { runSimulator } from './run-simulator.ts';

/** Each part has a time limit of its own. */
const parts = [0, 1, 2, 3];

test.for(parts)(
  'a sample of the plans that once failed passes, and with --all each one (part %i)',
  { timeout: timeLimits.journey },
  async (part) => {
    const chosen = chosenRuns();
    const others = keptRuns().filter((name) => !chosen.includes(name));
    const plans = sample(others, { oneIn: 10 })
      .filter((_, n) => n % parts.length === part)
      .map((name) => `test/simulation/${name}`);
    const { code, output } = await runSimulator('--replay', ...plans);
    expect(output.trim().split('\n')).toEqual(plans.map((plan) => `${plan}: passed`));
    expect(code).toBe(0);
  },
);
