/** Notes which test this process runs, and that it still answers, for hung-tests.ts. */
import { utimes, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';

import { beforeEach, expect, inject } from 'vitest';

import { timeLimits } from '../time-limits.ts';

const signOfLifeMs = 5_000;

/**
 * Vitest's time-outs end tests and hooks, but not what a file does before or after them. The time
 * between two tests includes `beforeAll`, so this is the longest limit of a hook.
 */
const withoutTestMs = timeLimits.longJourney;

const note = join(inject('runningTests'), `${process.pid}`);
const file = relative(process.cwd(), expect.getState().testPath ?? '');
let silentFrom = 0;
/** The simulator's tests replace the clock. */
const realNow = Date.now;

function begin(name: string, timeoutMs: number): void {
  writeFileSync(note, name);
  silentFrom = realNow() + timeoutMs + withoutTestMs;
}

begin(file, 0);
beforeEach(({ task }) => begin(`${file} > ${task.name}`, task.timeout));
setInterval(() => {
  const now = new Date(realNow());
  // At the end of the run the note may be gone before its process.
  if (now.getTime() < silentFrom) utimes(note, now, now, () => {});
}, signOfLifeMs).unref();
