import { describe, expect, test } from 'vitest';

import { windowAt } from '../../control/rollouts/windows.ts';
import { windowSchema, type MaintenanceWindow } from '../../schemas/rollout-policy.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

const window = (given: object): MaintenanceWindow => windowSchema.parse(given);

/** Parses a date and time in UTC. */
const at = (text: string) => Date.parse(`${text}Z`);

describe('a window', () => {
  const night = window({ days: ['fri'], from: '22:00', to: '04:00', timeZone: 'Europe/Berlin' });

  test.each([
    ['before it', '2026-07-03T19:59:59.000', { open: false, opensInMs: 1000 }],
    ['as it opens', '2026-07-03T20:00', { open: true, closesInMs: 6 * hourMs }],
    ['after midnight', '2026-07-04T01:59', { open: true, closesInMs: minuteMs }],
    ['as it closes', '2026-07-04T02:00', { open: false, opensInMs: 7 * dayMs - 6 * hourMs }],
    ['in winter', '2026-01-02T21:00', { open: true, closesInMs: 6 * hourMs }],
  ])('across midnight, %s', (_when, text, state) => {
    expect(windowAt([night], at(text))).toEqual(state);
  });

  test('none at all is always open', () => {
    expect(windowAt([], 0)).toEqual({ open: true, closesInMs: null });
  });

  test('whole days that follow each other never close', () => {
    const always = window({ from: '00:00', to: '00:00', timeZone: 'America/New_York' });
    expect(windowAt([always], at('2026-03-08T06:30'))).toEqual({ open: true, closesInMs: null });
  });

  test('adjacent and overlapping ones, in several zones, close as one', () => {
    const windows = [
      window({ from: '01:00', to: '02:00' }),
      window({ from: '02:00', to: '03:00' }),
      window({ from: '08:15', to: '09:30', timeZone: 'Asia/Kolkata' }),
    ];
    expect(windowAt(windows, at('2026-05-05T01:30'))).toEqual({
      open: true,
      closesInMs: 2.5 * hourMs,
    });
  });

  test.each([
    ['a time that the clock never shows', '02:30', '05:00', '2026-03-29T01:00', 2 * hourMs],
    ['an end that it never shows', '01:00', '02:30', '2026-03-29T00:30', 0.5 * hourMs],
    ['a time that it shows twice', '02:30', '03:00', '2026-10-25T00:30', 1.5 * hourMs],
    ['an end that it shows twice', '01:00', '02:30', '2026-10-25T00:00', 0.5 * hourMs],
  ])('%s, in Berlin', (_what, from, to, text, closesInMs) => {
    const one = window({ from, to, timeZone: 'Europe/Berlin' });
    expect(windowAt([one], at(text))).toEqual({ open: true, closesInMs });
    expect(windowAt([one], at(text) - 1).open).toBe(from < '02:00');
  });

  test('two that cover the whole day in winter close when summer time parts them', () => {
    const windows = [
      window({ from: '00:00', to: '12:00' }),
      window({ from: '13:00', to: '01:00', timeZone: 'Europe/Berlin' }),
    ];
    expect(windowAt(windows, at('2026-01-05T00:00'))).toEqual({
      open: true,
      closesInMs: at('2026-03-29T23:00') - at('2026-01-05T00:00'),
    });
  });

  test('one that the clock skips as a whole does not open that day', () => {
    const skipped = window({ from: '02:10', to: '02:50', timeZone: 'Europe/Berlin' });
    const state = windowAt([skipped], at('2026-03-28T12:00'));
    expect(state).toEqual({
      open: false,
      opensInMs: at('2026-03-30T00:10') - at('2026-03-28T12:00'),
    });
  });
});
