/** The agent as a process: its workers, from the first connection to the last step. */
import type { Log } from '../../core/log.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { serveHealth, type Listen } from '../health-server.ts';
import { watchForSilence } from '../recovery/rescue-watch.ts';
import type { TemporalTarget } from '../temporal/temporal-connection.ts';
import { connectWorker } from '../temporal/worker-connection.ts';
import { untilAvailable } from '../until-available.ts';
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
  /** The same on 127.0.0.1. */
  readonly metricsPort?: number | undefined;
  /** It waits for Temporal instead of failing. */
  readonly wait?: boolean | undefined;
  /** Why the previous agent exited, if their common parent knows. */
  readonly endedBefore?: string;
  /** Its token is the operator's own, as with `migrate`, and must not be renewed. */
  readonly borrowsToken?: boolean;
}

/**
 * Resolves once it has drained.
 * @param onReady is called when the agent is ready, with a function that stops it
 */
export async function runAgent(run: AgentRun, onReady: (stop: () => void) => void): Promise<void> {
  const { config, target, log } = run;
  const { host, stateDir } = config;
  // Report unusable keys now, not at the first order.
  if (config.signing !== undefined) await machineSigning(config.signing);
  const context = await agentContext(config, log);
  // Before the connection, because Temporal may be the part that is gone.
  void watchForSilence(context);
  const endRenewal = run.borrowsToken === true ? null : renewTokens(config, log);
  const health = await serveHealth(run);
  const connection = await untilAvailable(run, () => connectWorker(target, log, health?.sdkPort));
  const ends = await beginRun(stateDir);
  const many = ends < manyEnds ? null : endsText(host, ends, run.endedBefore ?? 'see its log');
  if (many !== null && run.endedBefore === undefined) log(many, {}, 'error');
  const workers = await createAgentWorkers({
    ...target,
    connection,
    context,
    ...(many !== null && { endedBefore: many }),
  });
  health?.watch({ connection, namespace: target.namespace, metrics: () => agentMetrics(context) });
  log(`agent ${context.agentId} of machine ${host}${markers.ready}`);
  onReady(() => workers.shutdown());
  await workers.run();
  endRenewal?.();
  health?.close();
  await connection.close();
  await endRun(stateDir);
}
