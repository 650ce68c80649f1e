/** Temporal keeps the last heartbeat of a step, with its rate, after the step has stopped. */

/** An agent reports every second. The rest allows for a busy machine and for clock skew. */
const silentAfterMs = 15_000;

interface Attempt {
  readonly taken: boolean;
  readonly heartbeatAt: string | null;
}

/** Whether an agent has taken the step, and has stopped reporting on it. */
export function isSilent({ taken, heartbeatAt }: Attempt, nowMs: number): boolean {
  return taken && heartbeatAt !== null && nowMs - Date.parse(heartbeatAt) > silentAfterMs;
}

/** With a rate of 0 while the step waits for a retry, or its agent is silent. */
export function currentProgress<Progress extends { readonly bytesPerSecond: number }>(
  progress: Progress | null,
  { attempt, nowMs }: { readonly attempt: Attempt | null; readonly nowMs: number },
): Progress | null {
  const isStalled = attempt !== null && (!attempt.taken || isSilent(attempt, nowMs));
  return progress !== null && isStalled ? { ...progress, bytesPerSecond: 0 } : progress;
}
