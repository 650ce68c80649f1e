/** The schedule of a fleet's automatic rollouts, once or recurring. */
import { z } from 'zod';

import { secondsOf, timePattern } from '../core/text/written-amounts.ts';
import { nameSchema } from './names.ts';
import { rolloutPolicySchema } from './rollout-policy.ts';

/** The longest interval is a year. An interval below a minute makes no sense for a rollout. */
const longestIntervalSeconds = 31_536_000;
const shortestIntervalSeconds = 60;

export const scheduleTimesSchema = z.union([
  z.strictObject({
    /** Cron expressions of five fields, such as `0 22 * * sat`, in the schedule's time zone. */
    cron: z.array(z.string().min(1)).min(1).max(20),
  }),
  z.strictObject({
    everySeconds: z.number().int().min(shortestIntervalSeconds).max(longestIntervalSeconds),
    /** The offset from a multiple of the interval since 1970. */
    offsetSeconds: z.number().int().min(0).default(0),
  }),
  /** A single run, at this time. */
  z.strictObject({ at: z.iso.datetime({ offset: true }) }),
]);

const [byCron, byInterval, once] = scheduleTimesSchema.options;

function orTime(stored: z.ZodNumber): z.ZodType<number, number | string> {
  const must = 'must be a number, or a time such as 12h or 28d';
  return z
    .union([stored, z.string().regex(timePattern, must)], must)
    .transform((given) => (typeof given === 'string' ? secondsOf(given) : given))
    .pipe(stored);
}

/** The times in a request, which may write seconds as in a policy. */
export const requestTimesSchema = z.union(
  [
    byCron,
    z.strictObject({
      everySeconds: orTime(byInterval.shape.everySeconds),
      offsetSeconds: orTime(byInterval.shape.offsetSeconds.unwrap()).default(0),
    }),
    once,
  ],
  'must have one of "cron", "everySeconds" and "at", such as { cron: ["0 3 * * sun"] }',
);

export const fleetScheduleSchema = z.strictObject({
  schedule: nameSchema,
  fleet: nameSchema,
  /** The digest of the pinned configuration that each run follows. */
  snapshot: z.string().min(1),
  /** The policy of the pinned configuration. */
  policy: rolloutPolicySchema,
  when: scheduleTimesSchema,
  /** The IANA name of the time zone of the cron expressions. */
  timeZone: z.string().default('UTC'),
  /**
   * What to do if a run is due while a rollout is still in progress: skip it, or let one run wait.
   */
  overlap: z.enum(['skip', 'buffer-one']).default('skip'),
  /** If true, the schedule is created paused, and starts no run until it is resumed. */
  paused: z.boolean().default(false),
  note: z.string().max(1000).default(''),
  /**
   * Makes the schedule follow the stored inventory. A client that changes that inventory then pins
   * and signs the schedule's selection again.
   */
  followInventory: z.boolean().exactOptional(),
  requestedBy: z.string().min(1),
  /** The signed order that each run carries (core/signed-orders.ts). */
  signed: z.record(z.string(), z.string()).exactOptional(),
});

export type FleetSchedule = z.infer<typeof fleetScheduleSchema>;
