import { expect, test } from 'vitest';

import { AskedProcesses } from '../../../host/handover/handover-requests.ts';

test('what ended an earlier wait does not end a later one', async () => {
  const asked = new AskedProcesses(() => {});
  const first = new AbortController();
  const earlier = asked.given('kv/n1', first.signal);
  asked.settle('kv/n1');
  await earlier;
  const later = asked.given('kv/n1', new AbortController().signal);
  first.abort();
  expect(asked.isAwaited('kv/n1')).toBe(true);
  asked.settle('kv/n1');
  await later;
});
