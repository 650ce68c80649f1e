/** Runs before each test file of the mutated copy, and names the running test for switch.ts. */
import { writeFileSync } from 'node:fs';

import { afterEach, beforeEach, TestRunner } from 'vitest';

import { testVariable, workerFile } from './switch.ts';

const { file } = TestRunner.getCurrentSuite();

function name({ id }: { readonly id: string }): void {
  process.env[testVariable] = id;
}

writeFileSync(workerFile, String(process.pid));
name(file);
beforeEach(({ task }) => name(task.concurrent === true ? file : task));
afterEach(() => name(file));
