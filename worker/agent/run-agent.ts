/** The agent as a process: its workers, from the first connection to the last step. */
import type { NativeConnection } from '@temporalio/worker';

import { fail, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { collectDuringBulkWork } from '../../storage/bulk/buffer-collection.ts';
import { shareNativeHeaps } from '../../storage/os/malloc-limit.ts';
import { serveHealth, type Listen } from '../health-server.ts';
import { watchForSilence } from '../recovery/rescue-watch.ts';
import type { TemporalTarget } from '../temporal/temporal-connection.ts';
import { connectWorker } from '../temporal/worker-connection.ts';
import { untilAvailable, untilDone } from '../until-available.ts';
import { agentMetrics } from './agent-metrics.ts';
import { createAgentWorkers } from './agent-worker.ts';
import { agentContext } from './configured-agent.ts';
import { beginRun, endRun, endsText, manyEnds } from './crash-counter.ts';
import { machineSigning } from './orders/guarded-activities.ts';
import { renewTokens } from './renew-tokens.ts';

export interface AgentRun {
  readonly config: AgentConfig;
  readonly target: TemporalTarget;
  readonly log: Log;
  /** Where health and metrics are served. */
  readonly listen?: Listen | undefined;
  /** The port on 127.0.0.1 where health and metrics are served. */
  readonly metricsPort?: number | undefined;
  /** If true, the agent waits for Temporal instead of failing. */
  readonly wait?: boolean | undefined;
  /** Why the previous agent exited, if their common parent knows. */
  readonly endedBefore?: string;
  /** The agent's token is the operator's own, as with `migrate`, and must not be renewed. */
  readonly borrowsToken?: boolean;
}

/**
 * Runs the agent, and resolves once the agent has drained. If a worker fails, the agent reconnects
 * for as long as that takes.
 * @param onReady is called when the agent is ready, with a function that stops it
 */
export async function runAgent(run: AgentRun, onReady: (stop: () => void) => void): Promise<void> {
  // Do this before Temporal's threads start, because each thread keeps the heap that it has first
  // used.
  shareNativeHeaps();
  const { config, target, log } = run;
  const { host, stateDir } = config;
  // Report unusable keys now, not at the first order.
  const { keyDir, enforce = true } = config.signing ?? {};
  if (keyDir !== undefined) await machineSigning({ keyDir, enforce });
  else if (enforce) log(noKeysText(host), { code: 'order.no-keys' }, 'warn');
  const context = await agentContext(config, log);
  collectDuringBulkWork();
  // Start watching before connecting, because Temporal may be the part that is gone.
  void watchForSilence(context);
  const endRenewal = run.borrowsToken === true ? null : renewTokens(config, log);
  const health = await serveHealth(run);
  let connection = await untilAvailable(run, () => connectWorker(target, log, health?.sdkPort));
  const ends = await beginRun(stateDir);
  const many = ends < manyEnds ? null : endsText(host, ends, run.endedBefore ?? 'see its log');
  if (many !== null && run.endedBefore === undefined) log(many, {}, 'error');
  const workersOn = async (made: NativeConnection, endedBefore: string | null) => {
    const given = { ...target, connection: made, context };
    const created = await createAgentWorkers({ ...given, ...(endedBefore && { endedBefore }) });
    health?.watch({ ...given, metrics: () => agentMetrics(context) });
    return created;
  };
  let workers = await workersOn(connection, many);
  const stopped = new AbortController();
  const { signal } = stopped;
  /** The old connection is closed last, or the SDK would give up the port of its metrics. */
  const reconnect = async (): Promise<void> => {
    const old = connection;
    connection = await connectWorker(target, log);
    // A worker that could not drain still holds the old connection, so the close may fail.
    await old.close().catch(() => {});
    workers = await workersOn(connection, 'the agent has reconnected');
    log('the agent has reconnected');
  };
  log(`agent ${context.agentId} of machine ${host}${markers.ready}`);
  onReady(() => {
    stopped.abort();
    workers.shutdown();
  });
  // Reconnect instead of exiting, because a restart would begin the wait for each rescue again
  // (AVAIL-6).
  do {
    const running = workers.run();
    if (signal.aborted) workers.shutdown();
    const failure = await running.then(() => null, messageOf);
    if (failure === null) break;
    log(`${failure}; reconnecting`, { code: 'worker.failed' }, 'error');
  } while (await untilDone({ log, signal }, reconnect));
  endRenewal?.();
  health?.close();
  await connection.close().catch(() => {});
  await endRun(stateDir);
}

function noKeysText(host: string): string {
  const { message, definition } = fail('order.no-keys', { host });
  return `${message}. ${definition.remedy}`;
}
