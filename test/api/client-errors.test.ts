import { Readable } from 'node:stream';

import { expect, test } from 'vitest';

import { fieldProblems, problemOf } from '../../api/problems.ts';
import { responseError, unreachableError } from '../../client/http/api-errors.ts';
import { FailedResponse, retrying } from '../../client/http/retries.ts';
import { serverSentEvents, type ServerSentEvent } from '../../client/http/server-sent-events.ts';
import { unfit } from '../../client/request-fields.ts';
import { fail } from '../../core/errors.ts';
import { updateScheduleSchema } from '../../schemas/http/schedule.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';

async function retried(thrown: Error, wasAnswered = false): Promise<boolean[]> {
  const isRetried = (retryMs: number): Promise<boolean> => {
    let attempts = 0;
    const attempt = async () => (attempts += 1) > 1 || Promise.reject(thrown);
    return retrying(attempt, { retryMs, wasAnswered }).catch(() => false);
  };
  return Promise.all([0, 60_000, Infinity].map(isRetried));
}

test.concurrent.for([
  ...[429, 502, 503, 504, 'ECONNRESET', 'ECONNREFUSED'].map((fault) => [fault, true] as const),
  ...[200, 400, 401, 404, 500, 'ENOTFOUND', 'CERT_HAS_EXPIRED', 'HPE_INVALID_CONSTANT'].map(
    (fault) => [fault, false] as const,
  ),
])('after a proxy’s %s, a call is retried: %s; a begun wait always', async ([fault, wanted]) => {
  const error =
    typeof fault === 'number'
      ? responseError('', '', { status: fault })
      : unreachableError('', Object.assign(new Error(fault), { code: fault }));
  expect(await retried(error)).toEqual([false, wanted, true]);
  expect(await retried(error, true)).toEqual([false, wanted || fault === 404, true]);
});

test.concurrent.for([
  [fail('auth.refused', {}), 'id', false, false],
  [fail('request.not-found', { path: '' }), 'id', false, false],
  [fail('request.invalid', { reason: '' }), 'id', false, false],
  [fail('request.invalid', { reason: '' }), 'connection', false, true],
  [new Error('a bug'), 'id', false, true],
  [fail('api.rate-limited', { most: 1, window: '' }), 'id', true, true],
  [fail('api.overloaded', { most: 1, what: '' }), 'id', true, true],
] as const)(
  'after the API’s own %s in %s, a call is retried: %s; a begun wait: %s',
  async ([thrown, instance, ...wanted]) => {
    const problem = problemOf(thrown, { instance, address: '' });
    expect(await retried(responseError('', problem, problem), true)).toEqual([false, ...wanted]);
  },
);

test('an event keeps Unicode’s line separators, however its bytes arrive', async () => {
  const data = JSON.stringify('a\u2028b\u2029c');
  const bytes = Buffer.from(
    `: here\r\n\r\nid: 1\r\nevent: state\r\ndata: ${data}\r\n\r\ndata: cut`,
  );
  const body = Readable.toWeb(Readable.from([...bytes].map((byte) => Uint8Array.of(byte))));
  const events: ServerSentEvent[] = [];
  for await (const event of serverSentEvents(body as ReadableStream)) events.push(event);
  expect(events).toEqual([
    { id: null, type: null, data: '' },
    { id: '1', type: 'state', data },
  ]);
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
