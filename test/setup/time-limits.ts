/**
 * How long tests may take, in milliseconds. The limits only end what hangs, and are several times
 * what a busy machine needs. A test that reaches one has a fault until its cause is known.
 */
const minute = 60_000;

export const timeLimits = {
  /** A wait without progress. It ends before its test, so that it can show what it has seen. */
  wait: 4 * minute,
  /** The default of a test or a hook. */
  test: 5 * minute,
  /** A test that migrates several replicas, compiles a program or runs many cases. */
  journey: 15 * minute,
  /** A journey that boots machines, builds a release or follows a whole tutorial. */
  longJourney: 30 * minute,
  /** The longest tests of `--all`. */
  exhaustive: 60 * minute,
} as const;
