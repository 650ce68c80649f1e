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
  void condition(() => isOver || skipsHealthCheck(state)).then(() => isOver || scope.cancel(), end);
  return scope.run(probe).finally(end);
}
