/** Runs before each test file of the mutated copy, and names the running test for switch.ts. */
import { writeFileSync } from 'node:fs';

import { afterEach, beforeEach, TestRunner } from 'vitest';

import { nameTest, workerFile } from './switch.ts';

const { file } = TestRunner.getCurrentSuite();

writeFileSync(workerFile, String(process.pid));
nameTest(file);
beforeEach(({ task }) => nameTest(task.concurrent === true ? file : task));
afterEach(() => nameTest(file));
