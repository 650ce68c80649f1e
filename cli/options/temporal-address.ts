/** Where commands look for Temporal, and for how long. */
import { availableParallelism, loadavg } from 'node:os';

import { temporalTarget, type TemporalTarget } from '../../worker/temporal/temporal-target.ts';

/** So long after its start a command says that nobody answers. */
const reportAfterMs = 1_900;

/** At least so long a server has that a command, once loaded, asks. */
const leastMs = 750;

/** Of a command that took longer to load. */
const lateMs = 1_500;

/** Where more wants to run than there are processors, a server that is there answers late, too. */
const busyMs = 10_000;

/** What a server is left to answer in, `sinceStartMs` after the start of the command. */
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
  return temporalTarget({
    ...(address !== undefined && { address }),
    ...(namespace !== undefined && { namespace }),
  });
}
