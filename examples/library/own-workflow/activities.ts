import { ApplicationFailure, Context } from '@temporalio/activity';
import {
  HttpControlPlane,
  QuorumshiftError,
  type MigrateReplicaResult,
  type MigrationRequest,
  type StartedMigration,
} from 'quorumshift/http';

const { migrations } = HttpControlPlane.fromEnvironment();

export function start(
  request: MigrationRequest & { migrationId: string },
): Promise<StartedMigration> {
  const operationId = request.migrationId;
  return withHeartbeats((signal) => migrations.start(request, { operationId, signal })).catch(
    failIfFinal,
  );
}

export function awaitEnd(run: StartedMigration): Promise<MigrateReplicaResult> {
  return withHeartbeats((signal) => migrations.result(run, { signal })).catch(failIfFinal);
}

/** A migration refuses a rollback during its first checks, so Temporal retries every error. */
export function rollBack(run: StartedMigration): Promise<void> {
  return withHeartbeats(async (signal) => {
    if ((await migrations.status(run, { signal })).run !== 'running') return;
    await migrations.rollback(run, 'its workflow was cancelled', { signal });
  });
}

/** By heartbeats, Temporal notices a dead worker and delivers a cancellation. */
async function withHeartbeats<Result>(
  call: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const context = Context.current();
  const timer = setInterval(() => context.heartbeat(), 1_000);
  try {
    return await call(context.cancellationSignal);
  } finally {
    clearInterval(timer);
  }
}

function failIfFinal(error: unknown): never {
  if (!(error instanceof QuorumshiftError)) throw error;
  const { retryable, httpStatus } = error.definition;
  // The migration may be running after a server's error, or while the token is replaced.
  if (retryable || httpStatus >= 500 || httpStatus === 401) throw error;
  throw ApplicationFailure.nonRetryable(error.message, error.code);
}
