/** Waits for a run's result by a long poll of its history, which needs no query and no worker. */
import {
  Connection,
  WorkflowFailedError,
  WorkflowNotFoundError,
  type Client,
} from '@temporalio/client';
import { CancelledFailure, TerminatedFailure } from '@temporalio/common';

import { isUndecodable } from '../../activities/control/describe-workflow.ts';
import { fail, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { withOwnSignal } from '../../worker/temporal/own-signal.ts';
import { noRunError, type CallOptions, type RunSubject } from '../run-names.ts';
import { findRun } from './find-run.ts';

/** @throws the errors of {@link findRun} and {@link resultError} */
export function runResult<Result>(
  client: Client,
  subject: RunSubject,
  options?: CallOptions,
): Promise<Result> {
  return abortable(client, options, async () => {
    try {
      const { workflowId, runId } = await findRun(client, subject);
      return (await client.workflow.result(workflowId, runId)) as Result;
    } catch (cause) {
      if (cause instanceof WorkflowNotFoundError) throw noRunError(subject);
      throw resultError(client, subject.text, cause);
    }
  });
}

/** Maps Temporal's error to `run.failed`, `run.interrupted` or `temporal.unavailable`. */
export function resultError({ connection }: Client, subject: string, cause: unknown): Error {
  if (cause instanceof QuorumshiftError) return cause;
  const reason = rootCauseOf(cause);
  if (!(cause instanceof WorkflowFailedError) && !isUndecodable(cause)) {
    const address = connection instanceof Connection ? connection.options.address : 'its address';
    return fail('temporal.unavailable', { address, reason }, { cause });
  }
  const isCancelled = cause.cause instanceof CancelledFailure;
  if (!isCancelled && !(cause.cause instanceof TerminatedFailure))
    return fail('run.failed', { subject, reason }, { cause });
  const state = isCancelled ? 'cancelled' : 'terminated';
  return fail('run.interrupted', { subject, state }, { cause });
}

/** Returns the innermost message. An agent's error is inside those of its run and its activity. */
export function rootCauseOf(error: unknown): string {
  const isWrapper = error instanceof Error && error.cause instanceof Error;
  return isWrapper ? rootCauseOf(error.cause) : messageOf(error);
}

/** Throws the signal's reason at once. The SDK itself only cancels a request in progress. */
export async function abortable<Answer>(
  client: Client,
  options: CallOptions | undefined,
  call: () => Promise<Answer>,
): Promise<Answer> {
  const signal = options?.signal;
  if (signal === undefined) return call();
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    signal.addEventListener('abort', abort);
    withOwnSignal(signal, (own) => client.withAbortSignal(own, call))
      .finally(() => signal.removeEventListener('abort', abort))
      .then(resolve, reject);
  });
}
