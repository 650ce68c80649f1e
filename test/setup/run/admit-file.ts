/** Runs before each test file. It waits for the file's slots, and then measures what it costs. */
import { afterAll, expect, inject, TestRunner } from 'vitest';

import { sourceOf } from '../suites.ts';
import type { FileCost } from './durations.ts';
import { usageOfTree } from './process-usage.ts';
import { fileResources, takeSlots, weightOf } from './slots.ts';

declare module 'vitest' {
  interface TaskMeta {
    cost?: FileCost;
  }
}

const sampleMs = 5_000;

fileResources.release();
const slots = await takeSlots(
  inject('slots'),
  weightOf(sourceOf(expect.getState().testPath ?? '')),
);

// The simulator replaces `performance.now`, and a file would be given its simulated time.
const start = process.uptime();
const earlierSeconds = usageOfTree().cpuSeconds;
const most = { cpuSeconds: 0, peakMiB: 0 };
const { file } = TestRunner.getCurrentSuite();

/** Keeps the largest figures. The CPU time falls when a tree of processes is killed. */
function sample(): void {
  const { cpuSeconds, residentMiB } = usageOfTree();
  most.cpuSeconds = Math.max(most.cpuSeconds, Math.round((cpuSeconds - earlierSeconds) * 10) / 10);
  most.peakMiB = Math.max(most.peakMiB, Math.round(residentMiB));
}

const sampling = setInterval(sample, sampleMs).unref();
fileResources.release = () => {
  // The simulator replaces `clearInterval`.
  sampling.close();
  slots.destroy();
};
afterAll(() => {
  sample();
  file.meta.cost = { seconds: Math.round((process.uptime() - start) * 10) / 10, ...most };
});
