/** How a workflow reads the failures that agents report. */
import { ActivityFailure, ApplicationFailure, TimeoutFailure } from '@temporalio/common';
import { expect, test } from 'vitest';

import type { Finding } from '../../activities/contract.ts';
import { filesAfterStart, hasFailedWith, requirePassed } from '../../workflows/shared/failures.ts';

function failure(code: string, ...details: unknown[]): ApplicationFailure {
  return ApplicationFailure.nonRetryable('ENOSPC', code, ...details);
}

function ofActivity(cause: Error): ActivityFailure {
  return new ActivityFailure('it failed', 'start-back', '1', undefined, 'agent', cause);
}

test.each<[string, Error, string | null]>([
  ['a failed hook', ofActivity(failure('hook.failed', { files: 'a1' })), 'a1'],
  ['the same outside an activity', failure('hook.failed', { files: 'a1' }), 'a1'],
  ['another error', ofActivity(failure('io.failed', { files: 'a1' })), null],
  ['a hook without details', ofActivity(failure('hook.failed', null)), null],
  ['a timeout', ofActivity(new TimeoutFailure('too late', undefined, 'HEARTBEAT')), null],
])('the fingerprint of a node’s files after %s', (_name, error, files) => {
  expect(filesAfterStart(error)).toBe(files);
});

test('a code is recognized inside and outside of an activity', () => {
  const errors = [failure('io.failed'), ofActivity(failure('io.failed')), failure('hook.failed')];
  expect(errors.map((one) => hasFailedWith(one, ['io.failed']))).toEqual([true, true, false]);
});

const finding = { ok: false, limit: '', remedy: 'free some' };
const host = { ...finding, check: 'host', measured: 'it is down', code: 'host.unreachable' };
const space = { ...finding, check: 'space', measured: '1 MiB', override: 'low-space' };

test.each<[Finding[], string, string]>([
  [[host, { ...space, ok: true }], 'host.unreachable', 'host: it is down'],
  [
    [host, space],
    'preflight.failed',
    'Cannot start the migration of kv/n1, because preflight checks failed: host: it is down; space: 1 MiB (free some)',
  ],
])('a preflight ends the run unless only the storage host is down: %#', (found, type, message) => {
  expect(() => requirePassed('kv/n1', found)).toThrow(expect.objectContaining({ type, message }));
});
