import { setImmediate } from 'node:timers/promises';

import { expect, onTestFinished, test, vi } from 'vitest';

import { buffersSpent, collectDuringBulkWork } from '../../storage/bulk/buffer-collection.ts';

test('garbage that only a full collection finds is freed during bulk work', async () => {
  vi.useFakeTimers({ toFake: ['setInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  collectDuringBulkWork();
  const garbage = new WeakRef({});
  // A new weak reference keeps its target until the present job ends.
  await setImmediate();
  buffersSpent(1);
  vi.advanceTimersToNextTimer();
  expect(garbage.deref()).toBeUndefined();
});
