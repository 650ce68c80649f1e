/** The agent's own metrics. They come from the records, so they hold while Temporal is away. */
import type { AgentContext } from '../../activities/agent-context.ts';
import { replicaText } from '../../core/ids.ts';
import { isNodeStopped } from '../../core/phases.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { gaugeText } from '../health-server.ts';

export async function agentMetrics({ files, config }: AgentContext): Promise<string> {
  const series: [string, number][] = [];
  for (const store of await knownReplicas(files, config.stateDir)) {
    // `doctor` reports a record that cannot be read.
    const record = await store.read().catch(() => null);
    if (record?.migration == null) continue;
    const { mode, phase } = record.migration;
    const labels = `{replica=${JSON.stringify(replicaText(record.replica))}}`;
    series.push([labels, Number(isNodeStopped(mode, phase))]);
  }
  const help = 'Whether a migration keeps the node stopped';
  return gaugeText('quorumshift_agent_replica_stopped', help, series);
}
