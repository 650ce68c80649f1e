/** How a workflow learns of a hold that the control store keeps for it (OPS-20). */
import { setHandler } from '@temporalio/workflow';

import type { KeptHold } from '../../core/migration/holds.ts';
import { keptHoldSignal } from '../messages.ts';

/**
 * A client sends the signal after it has stored the hold, and so does the store worker.
 * @param runId a signal for another run of the same name is ignored
 */
export function serveKeptHolds(runId: () => string, take: (hold: KeptHold) => void): void {
  setHandler(keptHoldSignal, ({ id, hold }) => {
    if (id === runId()) take(hold);
  });
}
