/** Workflows for worker-failures.test.ts and unruly-runs.test.ts. */
import { workflowInfo, type WorkflowInterceptors } from '@temporalio/workflow';

/** To the SDK, this looks like a process that is frozen while the code runs. */
export async function busy(ms: number): Promise<void> {
  const { now } = workflowInfo().unsafe;
  for (const untilMs = now() + ms; now() < untilMs;);
}

export async function throwing(): Promise<void> {
  throw new TypeError('a bug');
}

export async function malformed(): Promise<void> {}

/** Gives `malformed` a command that the SDK's core refuses. */
export function interceptors(): WorkflowInterceptors {
  if (workflowInfo().workflowType !== 'malformed') return {};
  return { internals: [{ concludeActivation: () => ({ commands: [{}] }) }] };
}
