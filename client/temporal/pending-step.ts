/** A migration's running step, from Temporal's description of its workflow. */
import type { WorkflowExecutionDescription } from '@temporalio/client';

import type { StepProgress } from '../../activities/contract.ts';
import { payloadValue } from '../../activities/control/describe-workflow.ts';
import { currentProgress } from '../../core/temporal/stalled-progress.ts';
import { isStoreCall } from '../../core/temporal/store-call.ts';
import type { MigrationReport } from '../migrations.ts';
import { attemptReport } from './attempt-report.ts';

export function pendingStep({
  raw,
}: WorkflowExecutionDescription): Pick<MigrationReport, 'attempt' | 'progress'> {
  const pending = raw.pendingActivities?.find(
    ({ activityType }) => !isStoreCall(activityType?.name),
  );
  const attempt = pending ? attemptReport(pending) : null;
  const heartbeat = (payloadValue(pending?.heartbeatDetails?.payloads?.[0]) ??
    null) as StepProgress | null;
  return { attempt, progress: currentProgress(heartbeat, { attempt, nowMs: Date.now() }) };
}
