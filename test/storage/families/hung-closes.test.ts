import { expect, onTestFinished, test, vi } from 'vitest';

import { closeInTime } from '../../../storage/families/rocksdb/hung-closes.ts';

test('databases that hang after a full disk take at most two of the four threads', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const close = vi.fn<() => Promise<void>>(() => {
    setImmediate(() => vi.runAllTimers());
    return new Promise(() => {});
  });
  const closes = [1, 2, 3, 4].map(() => closeInTime(close, { foundFull: true }));
  expect(await Promise.all(closes)).toEqual([false, false, false, false]);
  expect(close).toHaveBeenCalledTimes(2);
  expect(await closeInTime(async () => {}, { foundFull: false })).toBe(true);
});
