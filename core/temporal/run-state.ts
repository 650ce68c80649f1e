/** What the states of a workflow's run on the server come to. */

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
  /** By an operator of the server: the run is open, and goes on once it is unpaused. */
  PAUSED: 'running',
} as const satisfies Record<string, RunState>;

export function runState(name: string): RunState {
  return (states as Readonly<Record<string, RunState>>)[name] ?? 'other';
}

export function runStateByNumber(status: unknown): RunState {
  return Object.values(states)[Number(status)] ?? 'other';
}
