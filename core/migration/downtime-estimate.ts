/** How long a migration will keep its node stopped. Pure. */
import type { MigrationMode } from '../phases.ts';
import type { Space } from './compaction.ts';

/** Bytes that are read or written for each byte of state: by a copy, a validation, a digest. */
const passes = 5;

/**
 * How many of these passes a throttle counts. A copy's bytes count when read, not again when
 * written.
 */
const limitedPasses = 4;

/**
 * A cautious rate of one pass on one busy core; docs/internals/benchmarks.md has the measurements.
 */
const assumedBytesPerSecond = 150 * 1024 * 1024;

/** For a member's hooks and the steps that move no data. A server's own start may take longer. */
const restartMs = 5_000;

/**
 * @param limit the throttle of bulk work in bytes per second, or null for none
 * @param workMs the estimate of the member's agent, which has measured its machine
 */
export function planEstimateMs(bytes: number, limit: number | null, workMs?: number): number {
  const freeMs = workMs ?? (bytes * passes * 1000) / assumedBytesPerSecond;
  return limit === null ? freeMs : Math.max(freeMs, (bytes * limitedPasses * 1000) / limit);
}

/** How long a stopped migration of this state keeps its node down. */
export function stopEstimateMs(bytes: number, limit: number | null, workMs?: number): number {
  return restartMs + planEstimateMs(bytes, limit, workMs);
}

/**
 * Between two members: the checks, a leadership transfer, and the wait until the group rates a
 * restarted server as healthy, which is 10 s at least with autopilot's defaults.
 */
const settleMs = 20_000;

export interface Sized {
  readonly mode: MigrationMode;
  readonly bytes: number;
  readonly space?: Pick<Space, 'workMs'> | undefined;
}

/** Until the last member is migrated, if nothing waits for an operator or a window. */
export function rolloutEstimateMs(members: readonly Sized[], limit: number | null): number {
  const memberMs = ({ mode, bytes, space }: Sized) =>
    stopEstimateMs(bytes, limit, space?.workMs) + (mode === 'live' ? 0 : settleMs);
  return members.reduce((sum, member) => sum + memberMs(member), 0);
}
