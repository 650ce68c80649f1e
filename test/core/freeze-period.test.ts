/** The dates of a freeze, as people write them [OPS-21]. */
import { expect, test } from 'vitest';

import { hasPassed, periodOf } from '../../core/migration/freeze-period.ts';

const nowMs = Date.parse('2027-03-01T12:00:00Z');
const berlin = { timeZone: 'Europe/Berlin' };
const iso = (ms: number | null) => (ms === null ? '-' : new Date(ms).toISOString().slice(5, 16));

test.each([
  [{}, '- -'],
  [{ from: '2027-11-25', until: '2027-11-30', ...berlin }, '11-24T23:00 11-30T23:00'],
  // The clocks change on that day, which has 23 hours.
  [{ from: '2027-03-28', until: '2027-03-28', ...berlin }, '03-27T23:00 03-28T22:00'],
  [{ from: '2027-03-01', until: '2027-03-01' }, '- 03-02T00:00'],
  [
    { from: ' 2027-07-01 18:00 ', until: '2027-07-02T06:00Z', ...berlin },
    '07-01T16:00 07-02T06:00',
  ],
  [{ from: '2027-03-01T12:00Z', until: '9999-12-31T23:59:59.999Z' }, '- 12-31T23:59'],
  [{ until: '2027-07-02T14:00+14:00' }, '- 07-02T00:00'],
  [{ until: '2027-07-02T06:00:00.000-0530', ...berlin }, '- 07-02T11:30'],
])('a freeze with %j covers the period %s', (given, period) => {
  const { fromMs, untilMs } = periodOf(given, nowMs);
  expect(`${iso(fromMs)} ${iso(untilMs)}`).toBe(period);
});

test.each([
  [{ until: '2027-02-28' }, 'has passed'],
  [{ until: '2027-03-01T12:00Z' }, 'has passed'],
  [{ from: '2027-05-02', until: '2027-05-01' }, 'is not after its start'],
  [{ from: '2027-02-30' }, 'is not a date'],
  [{ until: '11/25/2027' }, 'write 2027-11-25'],
  [{ timeZone: 'Berlin' }, 'is unknown'],
  [{ timeZone: 'BST' }, 'use an IANA name'],
  [{ until: '2027-07-02T06:00+14:01' }, 'no time zone has the offset +14:01'],
  [{ until: '9999-12-31' }, 'omit the end'],
])('%j is refused', (given, says) => {
  expect(() => periodOf(given, nowMs)).toThrow(says);
});

test.each([
  [{}, false],
  [{ until: '2027-03-01' }, false],
  [{ until: '2027-03-01T12:00' }, true],
  [{ until: '2027-03-01T12:30', ...berlin }, true],
  [{ until: '2020-01-01', timeZone: 'BST' }, false],
])('whether a freeze with %j is over: %s', (given, isOver) => {
  expect(hasPassed(given, nowMs)).toBe(isOver);
});
