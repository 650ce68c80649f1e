/** Finds the run that would make the server refuse a start, so that its plan can say so. */
import type { Client } from '@temporalio/client';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { idIn } from '../../client/run-names.ts';
import { runState } from '../../core/temporal/run-state.ts';

/** @param id of the planned run. A start with the id of the running one only finds that */
export async function runInTheWay(
  temporal: Client,
  workflowId: string,
  id: string | undefined,
): Promise<{ readonly inTheWay?: string }> {
  const run = await describeWorkflow(temporal, workflowId);
  if (run === null || runState(run.status.name) !== 'running') return {};
  const running = idIn(run.memo) ?? 'unknown';
  return running === id ? {} : { inTheWay: running };
}
