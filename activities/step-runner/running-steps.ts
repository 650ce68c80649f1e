/** Lets a rescue end the steps of one replica, while the agent's other work continues. */
import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Attempt } from '../agent-context.ts';

const running = new Map<AbortController, string>();

export async function interruptibly<Answer>(
  replica: ReplicaName,
  attempt: Attempt,
  work: (attempt: Attempt) => Promise<Answer>,
): Promise<Answer> {
  const interruption = new AbortController();
  running.set(interruption, replicaText(replica));
  try {
    return await work({
      ...attempt,
      signal: AbortSignal.any([attempt.signal, interruption.signal]),
    });
  } catch (error) {
    interruption.signal.throwIfAborted();
    throw error;
  } finally {
    running.delete(interruption);
  }
}

/** Call it once the steps have lost their fencing token. */
export function interruptSteps(replica: ReplicaName, migration: string): void {
  const details = { step: 'the running step', migration, actual: 'its agent is starting the node' };
  for (const [interruption, name] of running) {
    if (name === replicaText(replica)) interruption.abort(fail('record.superseded', details));
  }
}
