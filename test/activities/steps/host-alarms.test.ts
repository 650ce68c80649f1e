/** Which of the storage host's alarms a live migration reports. */
import { expect, test } from 'vitest';

import { alarmsOf } from '../../../activities/steps/live/host-reports.ts';
import { ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';

const answering = (alarms: string[]) => async () => ({
  ...ReplicaStatus.decode(new Uint8Array()),
  alarms,
});

test('each alarm of the host is reported as one line of at most 500 characters', async () => {
  expect(await alarmsOf(answering(['the mirror\nhas failed', 'x'.repeat(501)]))).toEqual({
    alarms: ['the mirror has failed', 'x'.repeat(500)],
  });
});

test('a host without alarms reports none, and a silent host reports nothing', async () => {
  expect(await alarmsOf(answering([]))).toEqual({ alarms: [] });
  expect(await alarmsOf(() => Promise.reject(new Error('no answer')))).toEqual({});
});
