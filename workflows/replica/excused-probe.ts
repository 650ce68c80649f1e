/** Without a quorum a probe takes minutes, and a finalize with `unhealthy-node` needs no answer. */
import { CancellationScope, condition } from '@temporalio/workflow';

import { skipsHealthCheck, type ReplicaState } from './state.ts';

/** Cancels the probe if such a finalize is requested meanwhile. */
export function probeUnlessSkipped<Answer>(
  state: ReplicaState,
  probe: () => Promise<Answer>,
): Promise<Answer> {
  const scope = new CancellationScope();
  let isOver = false;
  const end = () => (isOver = true);
  // Return the call's own promise, because an extra microtask could reorder a replay's commands.
  let answer!: Promise<Answer>;
  void scope.run(() => (answer = probe())).then(end, end);
  void condition(() => isOver || skipsHealthCheck(state)).then(() => isOver || scope.cancel(), end);
  return answer;
}
