/** The agent as a process: its workers, from the first connection to the last step. */
import type { Log } from '../../core/log.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import type { TemporalTarget } from '../temporal/temporal-connection.ts';
import { connectWorker } from '../temporal/worker-connection.ts';
import { createAgentWorkers } from './agent-worker.ts';
import { agentContext } from './configured-agent.ts';
import { beginRun, endRun, endsText, manyEnds } from './crash-counter.ts';

export interface AgentRun {
  readonly config: AgentConfig;
  readonly target: TemporalTarget;
  readonly log: Log;
  readonly metricsPort?: number;
  /** Why the agent before this one ended, where whoever started both knows it. */
  readonly endedBefore?: string;
}

/**
 * Resolves once it has drained.
 * @param onReady is called when it takes steps, with what ends it
 */
export async function runAgent(run: AgentRun, onReady: (stop: () => void) => void): Promise<void> {
  const { config, target, log } = run;
  const { host, stateDir } = config;
  const context = await agentContext(config, log);
  const connection = await connectWorker(target, log, run.metricsPort);
  const ends = await beginRun(stateDir);
  const many = ends < manyEnds ? null : endsText(host, ends, run.endedBefore ?? 'see its log');
  if (many !== null && run.endedBefore === undefined) log(many, {}, 'error');
  const workers = await createAgentWorkers({
    ...target,
    connection,
    context,
    ...(many !== null && { endedBefore: many }),
  });
  log(`agent ${context.agentId} of machine ${host} is ready`);
  onReady(() => workers.shutdown());
  await workers.run();
  await connection.close();
  await endRun(stateDir);
}
