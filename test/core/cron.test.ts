import { describe, expect, test } from 'vitest';

import { clockChangeNotes } from '../../core/time/clock-changes.ts';
import { parseCron, serverDifference, type Cron } from '../../core/time/cron.ts';

function cronOf(expression: string): Cron {
  const cron = parseCron(expression);
  if (typeof cron === 'string') throw new Error(cron);
  return cron;
}

const time = (text: string) => Date.parse(`${text}Z`);

describe('a cron expression', () => {
  test.each([
    ['0 22 * * sat', '2026-12-19T22:00', true],
    ['0 22 * * SATURDAY', '2026-12-19T22:00', true],
    ['0 22 * * sat', '2026-12-20T22:00', false],
    ['0 0 * * 7', '2026-12-20T00:00', true],
    ['0 0 * * 5-7', '2026-12-20T00:00', true],
    ['*/15 8-17/3 1,15 jan-mar *', '2026-02-15T11:45', true],
    ['*/15 8-17/3 1,15 jan-mar *', '2026-02-15T12:45', false],
    ['0 4 1 * mon', '2026-12-01T04:00', true],
    ['0 4 1 * mon', '2026-12-07T04:00', true],
    ['0 4 1 * mon', '2026-12-08T04:00', false],
    ['0 4 */2 * mon', '2026-12-08T04:00', false],
    ['@daily', '2026-12-08T00:00', true],
  ])('%s at %s: %s', (expression, at, runs) => {
    expect(cronOf(expression).runsAt(time(at))).toBe(runs);
  });

  test('that names both days is two for the server, which wants both to match', () => {
    expect(cronOf('0 4 1 * mon').forServer).toEqual(['0 4 1 * *', '0 4 * * mon']);
    expect(serverDifference('0 4 1 * mon')).toMatch(/both day fields; cron .* either/);
    expect(cronOf('0 4 * * mon').forServer).toEqual(['0 4 * * mon']);
    expect(serverDifference('0 4 * * mon')).toBeNull();
  });

  test.each([
    ['0 4 * * sat#3', /comment/],
    ['0 4 * * sat # the third', /comment/],
    ['@every 12h', /interval/],
    ['@reboot', /unknown/],
    ['TZ=UTC 0 4 * * *', /time zone/],
    ['0 4 * *', /4 fields/],
    ['0 4 * * * 2030', /year/],
    ['0 0 4 * * * *', /seconds/],
    ['5/15 * * * *', /write "5-59\/15"/],
    ['61 0 * * *', /minute "61"/],
    ['0 4 * * sat-sun', /day of week "sat-sun"/],
    ['0 4 L * *', /day of month "L"/],
    ['0 4 ? * mon', /day of month/],
    ['*/0 * * * *', /minute/],
    ['0 4 31 feb,apr *', /month feb,apr has no day 31/],
    ['', /fields/],
  ])('%s is refused, and says why', (expression, why) => {
    expect(parseCron(expression)).toMatch(why);
  });
});

describe('where clocks are set', () => {
  const notes = (expression: string, timeZone = 'Europe/Berlin') =>
    clockChangeNotes([cronOf(expression)], { timeZone, nowMs: time('2026-12-19T12:00') });

  test('a time that they leave out has no run', () => {
    const note = 'no run on 2027-03-28 02:30, because daylight saving time skips that time';
    expect(notes('30 2 * * *')).toEqual([note]);
    expect(notes('30 */2 * * *')).toEqual([note]);
  });

  test('one that they show twice has two runs where the server makes two: west of Greenwich', () => {
    expect(notes('30 1 * * *', 'America/New_York')).toEqual([
      'two runs on 2027-11-07 01:30, because daylight saving time repeats that time',
    ]);
  });

  test('other times, other days and hourly runs are not touched', () => {
    for (const expression of ['30 3 * * *', '30 2 * * sat', '30 * * * *', '0 0-23 * * *'])
      expect(notes(expression)).toEqual([]);
    expect(notes('30 2 * * *', 'UTC')).toEqual([]);
  });
});
