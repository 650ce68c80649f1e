import { expect, test } from 'vitest';

import { waitEvent } from '../../workflows/shared/notices.ts';

const waiting = (kind: string) => waitEvent({ kind, reason: 'n2 is down', remedy: 'resume' });

test('a rollout that has stopped for a failed member notifies at once', () => {
  expect(waiting('stopped')).toEqual({
    key: 'stopped',
    kind: 'failed',
    text: 'n2 is down (resume)',
  });
});

test('a wait that may pass notifies later, and one that needs nobody never', () => {
  expect(waiting('health')?.afterMs).toBe(300_000);
  expect(waiting('paused')?.afterMs).toBe(300_000);
  expect(['member', 'soak', 'window'].map(waiting)).toEqual([null, null, null]);
});
