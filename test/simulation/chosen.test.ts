/** The seeds and kept plans that add the most branches to the other quick tests, for their time. */
import { describe, expect, test } from 'vitest';

import { loadSimulated } from './boundaries/load.ts';
import { chosenRuns } from './chosen-runs.ts';

declare module 'vitest' {
  interface TaskMeta {
    /** For `npm run mutate -- --choose`. */
    cpuMs?: number;
  }
}

const { runNamed } = await loadSimulated(() => import('./search.ts'));

describe('keeps the guarantees', () => {
  test.for(chosenRuns())('%s', async (name, { task }) => {
    const before = process.cpuUsage();
    const { trace, violation } = await runNamed(name);
    const { user, system } = process.cpuUsage(before);
    task.meta.cpuMs = (user + system) / 1000;
    expect(violation && trace.join('\n')).toBeNull();
  });
});
