import { expect, test } from 'vitest';

import { fieldProblems, problemOf } from '../../api/problems.ts';
import { responseError, unreachableError } from '../../client/http/api-errors.ts';
import { FailedResponse, retrying } from '../../client/http/retries.ts';
import { unfit } from '../../client/request-fields.ts';
import { updateScheduleSchema } from '../../schemas/http/schedule.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';

test.concurrent.for([
  ...[429, 502, 503, 504, 'ECONNRESET', 'ECONNREFUSED'].map(
    (fault) => [fault, true, true] as const,
  ),
  ...[500, 'ENOTFOUND'].map((fault) => [fault, false, true] as const),
  ...[400, 401, 409, 'CERT_HAS_EXPIRED'].map((fault) => [fault, false, false] as const),
])('after %s, a call is retried: %s; a begun wait: %s', async ([fault, ...wanted]) => {
  const error =
    typeof fault === 'number'
      ? responseError('', '', { status: fault })
      : unreachableError('', Object.assign(new Error(fault), { code: fault }));
  const isRetried = (retryMs: number): Promise<boolean> => {
    let attempts = 0;
    const attempt = async () => (attempts += 1) > 1 || Promise.reject(error);
    return retrying(attempt, { retryMs }).catch(() => false);
  };
  expect(await Promise.all([0, 60_000, Infinity].map(isRetried))).toEqual([false, ...wanted]);
});

test('Retry-After is read as seconds or as a date', () => {
  const afterMs = (after: string): number =>
    new FailedResponse({ status: 429, headers: new Headers({ 'retry-after': after }) })
      .retryAfterMs;
  expect(['7', 'soon'].map(afterMs)).toEqual([7000, 0]);
  expect(afterMs('Sat, 01 Jan 2101 00:00:00 GMT')).toBeGreaterThan(1e9);
});

test('an internal error of the API is not blamed on the request', () => {
  const problem = problemOf(new Error('a bug'), { instance: 'id-1', address: '' });
  expect(responseError('', problem, problem)).toMatchObject({
    code: 'api.failed',
    details: { instance: 'id-1' },
  });
});

test('an interval may be written as a time', () => {
  expect(
    updateScheduleSchema.parse({ when: { everySeconds: '28d', offsetSeconds: '3h' } }),
  ).toEqual({
    when: { everySeconds: 28 * 86_400, offsetSeconds: 3 * 3600 },
  });
});

test.for([
  [{ everySeconds: 'monthly' }, 'everySeconds', /number|time such as/],
  [{ everySeconds: '5s' }, 'everySeconds', /at least 60/],
  [{ at: 5 }, 'at', /must be text/],
  [{ cron: '@daily' }, 'cron', /must be a list/],
] as const)('the times %j are refused for what is wrong with them', ([when, field, detail]) => {
  const { issues = [] } = updateScheduleSchema.safeParse({ when }, inPlainWords).error ?? {};
  expect(fieldProblems(issues, 'body')).toMatchObject([
    { pointer: `/when/${field}`, detail: expect.stringMatching(detail) },
  ]);
  expect(unfit('schedule', { issues }).message).toContain(`"when.${field}"`);
});
