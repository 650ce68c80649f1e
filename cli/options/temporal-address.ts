/** Where commands look for Temporal, and for how long. */
import { availableParallelism, loadavg } from 'node:os';

import { temporalTarget, type TemporalTarget } from '../../worker/temporal/temporal-target.ts';
import { warnOfVariables } from '../../worker/temporal/temporal-variables.ts';
import { warn } from '../text/terminal-text.ts';

/** How long after its start a command reports that the server does not respond. */
const reportAfterMs = 1_900;

/** The minimum time that the server gets once the command has loaded. */
const leastMs = 750;

/** Applies to a command that took longer to load. */
const lateMs = 1_500;

/**
 * The time that a server gets on a busy machine. When there are more runnable processes than
 * processors, a healthy server also responds late.
 */
const busyMs = 10_000;

/** The time that the server has left to respond, `sinceStartMs` after the command started. */
export function leftMs({
  sinceStartMs = performance.now(),
  load = loadavg()[0] ?? 0,
  processors = availableParallelism(),
} = {}): number {
  if (load > processors) return busyMs;
  const left = Math.round(reportAfterMs - sinceStartMs);
  return left > leastMs ? Math.min(left, lateMs) : lateMs;
}

export interface TemporalOptions {
  readonly address?: string;
  readonly namespace?: string;
}

export function targetOf({ address, namespace }: TemporalOptions): TemporalTarget {
  warnOfVariables(warn);
  return temporalTarget({
    ...(address !== undefined && { address }),
    ...(namespace !== undefined && { namespace }),
  });
}
