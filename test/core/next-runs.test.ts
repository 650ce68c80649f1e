import { expect, test } from 'vitest';

import { parseCron } from '../../core/time/cron.ts';
import { nextCronRuns, nextIntervalRuns } from '../../core/time/next-runs.ts';

const texts = (all: readonly number[]) => all.map((ms) => new Date(ms).toISOString().slice(0, 16));

test.for([
  ['0 22 * * sat', '2027-01-02T21:00Z', ['2027-01-09T21:00', '2027-01-16T21:00']],
  // The clocks skip 02:30 on 28 March, and repeat it on 31 October.
  ['30 2 * * *', '2027-03-27T00:00Z', ['2027-03-27T01:30', '2027-03-29T00:30']],
  ['30 2 * * *', '2027-10-30T12:00Z', ['2027-10-31T01:30', '2027-11-01T01:30']],
  ['0 0 1 7 *', '2027-01-01T00:00Z', []],
] as const)('"%s" in Berlin after %s', ([expression, now, expected]) => {
  const crons = [parseCron(expression)].filter((cron) => typeof cron !== 'string');
  const from = { timeZone: 'Europe/Berlin', nowMs: Date.parse(now), count: 2 };
  expect(texts(nextCronRuns(crons, from))).toEqual(expected);
});

test('an interval counts from 1970, with its offset', () => {
  const from = { nowMs: Date.parse('2027-01-01T00:05Z'), count: 2 };
  const runs = nextIntervalRuns({ everySeconds: 3600, offsetSeconds: 600 }, from);
  expect(texts(runs)).toEqual(['2027-01-01T00:10', '2027-01-01T01:10']);
});
