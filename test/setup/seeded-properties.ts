/** Gives fast-check the run's seed. Only files that use it pay for loading it. */
import { readFileSync } from 'node:fs';

import { expect } from 'vitest';

import { seed } from './sampling.ts';

const { testPath } = expect.getState();
if (testPath !== undefined && readFileSync(testPath, 'utf8').includes('fast-check')) {
  const { configureGlobal } = await import('fast-check');
  configureGlobal({ seed });
}
