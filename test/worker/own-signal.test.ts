import { getEventListeners } from 'node:events';

import { expect, test } from 'vitest';

import { withOwnSignal } from '../../worker/temporal/own-signal.ts';

test('a lasting signal cancels a running call, and keeps no finished one', async () => {
  const lasting = new AbortController();
  const cancelled: string[] = [];
  const call = (name: string) =>
    withOwnSignal(lasting.signal, async (signal) => {
      signal.addEventListener('abort', () => cancelled.push(name));
    });
  await call('finished');
  expect(getEventListeners(lasting.signal, 'abort')).toEqual([]);
  const running = call('running');
  lasting.abort();
  await running;
  expect(cancelled).toEqual(['running']);
});
