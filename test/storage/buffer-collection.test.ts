import { GCProfiler } from 'node:v8';

import { expect, onTestFinished, test, vi } from 'vitest';

import { buffersSpent, collectDuringBulkWork } from '../../storage/bulk/buffer-collection.ts';

function isCollectedAtNextTick(): boolean {
  const profiler = new GCProfiler();
  profiler.start();
  vi.advanceTimersToNextTimer();
  return profiler.stop().statistics.some(({ gcType }) => gcType === 'MarkSweepCompact');
}

test('the whole heap is collected during bulk work, but not in an idle process', () => {
  vi.useFakeTimers({ toFake: ['setInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  collectDuringBulkWork();
  buffersSpent(1);
  expect([isCollectedAtNextTick(), isCollectedAtNextTick()]).toEqual([true, false]);
});
