import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

import { windowAt, type WindowState } from '../../control/rollouts/windows.ts';
import type { MaintenanceWindow } from '../../schemas/rollout-policy.ts';
import { timeLimits } from '../setup/time-limits.ts';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

/** Parses a date and time in UTC. */
const at = (text: string) => Date.parse(`${text}Z`);

describe('against a clock that is read each minute', () => {
  const zones = ['Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Lord_Howe', 'UTC'];
  const days = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const;

  /** Near a change of Berlin, New York, or Lord Howe, or anywhere. */
  const around = fc.constantFrom(
    at('2026-03-29T01:00'),
    at('2026-10-25T01:00'),
    at('2027-03-14T07:00'),
    at('2027-11-07T06:00'),
    at('2026-04-04T15:00'),
    at('2026-10-03T15:30'),
    at('2028-02-28T23:00'),
  );

  const timeOfDay = fc
    .tuple(fc.integer({ min: 0, max: 23 }), fc.constantFrom(0, 10, 30, 59))
    .map((parts) => parts.map((part) => String(part).padStart(2, '0')).join(':'));

  const windows = fc.array(
    fc.record({
      days: fc.subarray([...days], { minLength: 1 }),
      from: timeOfDay,
      to: timeOfDay,
      timeZone: fc.constantFrom(...zones),
    }),
    { minLength: 1, maxLength: 3 },
  );

  test(
    'it opens and closes at the same minutes',
    () => {
      fc.assert(
        fc.property(
          windows,
          around,
          fc.array(fc.integer({ min: -36 * 60, max: 36 * 60 }), { minLength: 20, maxLength: 20 }),
          (given, moment, offsets) => {
            const openAt = new MinuteByMinute(given, moment);
            for (const offset of offsets) {
              const ms = moment + offset * minuteMs;
              expect(withinNineDays(windowAt(given, ms))).toEqual(withinNineDays(openAt.state(ms)));
            }
          },
        ),
        // Shrinking would block for minutes, and the failure would never be shown.
        { numRuns: 60, endOnFailure: true },
      );
    },
    timeLimits.journey,
  );

  /**
   * Returns the state with the time until its next change limited to nine days. The clock is not
   * read far enough for a gap that only daylight saving time opens.
   */
  function withinNineDays(state: WindowState) {
    const inMs = state.open ? state.closesInMs : state.opensInMs;
    return { open: state.open, inMs: Math.min(inMs ?? Infinity, 9 * dayMs) };
  }

  class MinuteByMinute {
    readonly #startMs: number;
    readonly #open: boolean[];

    constructor(given: readonly MaintenanceWindow[], aroundMs: number) {
      this.#startMs = aroundMs - 4 * dayMs;
      const minutes = (4 + 12) * 24 * 60;
      this.#open = Array.from({ length: minutes }, () => false);
      for (const one of given) this.#mark(one, this.#clock(one.timeZone, minutes));
    }

    /** What the clock shows each minute: text that sorts by time. */
    #clock(timeZone: string, minutes: number): string[] {
      const format = new Intl.DateTimeFormat('sv-SE', {
        timeZone,
        dateStyle: 'short',
        timeStyle: 'short',
      });
      return Array.from({ length: minutes }, (_, i) => format.format(this.#startMs + i * minuteMs));
    }

    #mark({ days: opening, from, to }: MaintenanceWindow, clock: readonly string[]): void {
      const dates = new Set(clock.map((text) => text.slice(0, 10)));
      for (const date of dates) {
        const day = days[new Date(`${date}T00:00Z`).getUTCDay()];
        if (opening !== undefined && !opening.some((name) => name === day)) continue;
        const next = new Date(Date.parse(`${date}T00:00Z`) + dayMs).toISOString().slice(0, 10);
        const begins = firstFrom(clock, `${date} ${from}`);
        const ends = firstFrom(clock, `${to > from ? date : next} ${to}`);
        this.#open.fill(true, begins, Math.max(begins, ends));
      }
    }

    /**
     * Returns whether a window is open at `ms`, and how soon that changes. It knows only the
     * minutes that were computed, so no test uses a time near their end.
     */
    state(ms: number): WindowState {
      const i = (ms - this.#startMs) / minuteMs;
      const open = this.#open[i] === true;
      const change = this.#open.indexOf(!open, i);
      const inMs = change < 0 ? null : (change - i) * minuteMs;
      return open ? { open, closesInMs: inMs } : { open, opensInMs: inMs };
    }
  }

  function firstFrom(clock: readonly string[], text: string): number {
    const found = clock.findIndex((shown) => shown >= text);
    return found < 0 ? clock.length : found;
  }
});
