/** Maps the server's statuses of a workflow run to run states. */

export type RunState = 'running' | 'completed' | 'failed' | 'cancelled' | 'terminated' | 'other';

/** By name, and in the order of `temporal.api.enums.v1.WorkflowExecutionStatus`. */
const states = {
  UNSPECIFIED: 'other',
  RUNNING: 'running',
  COMPLETED: 'completed',
  FAILED: 'failed',
  CANCELLED: 'cancelled',
  TERMINATED: 'terminated',
  CONTINUED_AS_NEW: 'running',
  TIMED_OUT: 'failed',
  /** Paused by an operator of the server. The run is open, and continues once it is unpaused. */
  PAUSED: 'running',
} as const satisfies Record<string, RunState>;

export function runState(name: string): RunState {
  return (states as Readonly<Record<string, RunState>>)[name] ?? 'other';
}

export function runStateByNumber(status: unknown): RunState {
  return Object.values(states)[Number(status)] ?? 'other';
}
