/**
 * The boundary between activities and Temporal: an attempt's context, and the mapping of errors.
 */
import { Context } from '@temporalio/activity';
import { ApplicationFailure, CancelledFailure } from '@temporalio/common';

import { QuorumshiftError } from '../core/errors.ts';
import { isOutOfSpace, systemFailure } from '../storage/files/system-errors.ts';
import type { Attempt } from './agent-context.ts';
import type { StepProgress } from './contract.ts';

/**
 * Well below the heartbeat time-out of 30 s, so that one late heartbeat does not fail the attempt.
 */
const heartbeatMs = 5_000;

/** Wraps `work` as an activity that sends heartbeats and converts errors to Temporal failures. */
export function asActivity<Request, Answer>(
  work: (request: Request, attempt: Attempt) => Promise<Answer>,
): (request: Request) => Promise<Answer> {
  return async (request) => {
    const activity = Context.current();
    let last: StepProgress | undefined;
    const beat = setInterval(() => activity.heartbeat(last), heartbeatMs);
    try {
      return await work(request, {
        attempt: activity.info.attempt,
        taskToken: activity.info.taskToken,
        signal: activity.cancellationSignal,
        heartbeat: (progress) => {
          last = progress;
          activity.heartbeat(progress);
        },
      });
    } catch (error) {
      throw asFailure(error, activity.cancellationSignal);
    } finally {
      clearInterval(beat);
    }
  };
}

/** The one place that maps errors of the registry to Temporal failures. */
function asFailure(thrown: unknown, signal: AbortSignal): unknown {
  if (signal.aborted && !(thrown instanceof QuorumshiftError)) {
    return new CancelledFailure('the attempt was cancelled');
  }
  const error = systemFailure(thrown) ?? thrown;
  if (!(error instanceof QuorumshiftError)) return error;
  const { retryable } = error.definition;
  return ApplicationFailure.create({
    message: error.message,
    type: error.code,
    nonRetryable: !retryable,
    details: [error.details, { isOutOfSpace: isOutOfSpace(error) }],
    // With the stacks of its causes it would pass the server's limit (failure-size.ts).
    ...(!retryable && { cause: error }),
  });
}
