/** What Temporal knows of the running attempt, as part of a status. */
import type { WorkflowExecutionDescription } from '@temporalio/client';
import { optionalTsToDate } from '@temporalio/common/time';

import { failureMessage } from '../../core/temporal/failure-size.ts';

export interface AttemptReport {
  /** The activity: a phase, or a query to the agent. */
  readonly step: string;
  readonly number: number;
  /** Whether an agent has taken it. */
  readonly taken: boolean;
  /** When the attempt became available to agents. It is in the future if the attempt is delayed. */
  readonly scheduledAt: string | null;
  /**
   * The time of the last heartbeat. Null before the first heartbeat. Steps that are short send
   * none.
   */
  readonly heartbeatAt: string | null;
  readonly lastFailure: string | null;
}

type PendingActivity = NonNullable<
  WorkflowExecutionDescription['raw']['pendingActivities']
>[number];

export function attemptReport(pending: PendingActivity): AttemptReport {
  const { attempt, activityType, scheduledTime, lastHeartbeatTime, lastFailure } = pending;
  return {
    step: activityType?.name ?? '?',
    number: attempt ?? 1,
    taken: Number(pending.state) !== scheduledState,
    scheduledAt: timeText(scheduledTime),
    heartbeatAt: timeText(lastHeartbeatTime),
    lastFailure: failureMessage(lastFailure?.message, lastFailure?.cause?.message),
  };
}

/** `temporal.api.enums.v1.PendingActivityState`: no worker has it now. */
const scheduledState = 1;

function timeText(time: Parameters<typeof optionalTsToDate>[0]): string | null {
  return optionalTsToDate(time)?.toISOString() ?? null;
}
