/**
 * The replicas that the agent's `hostedReplicas` covers. The state directory decides, so that a
 * request cannot point the adapter at another group, and health checks need no storage host.
 */
import { existsSync } from 'node:fs';

import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { AdapterConfig, AgentConfig } from '../../schemas/agent-config.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { replicaDirectory } from '../../storage/binding/record/replica-directory.ts';
import type { AgentContext } from '../agent-context.ts';

export function hostedAdapter(
  config: AgentConfig,
  replica: ReplicaName,
): AdapterConfig | undefined {
  return isCovered(config, replica) ? config.hostedReplicas?.adapter : undefined;
}

/** The other replicas that stop with this one. All that name no `process` count as one process. */
export async function hostedTogether(
  { files, config }: AgentContext,
  replica: ReplicaName,
): Promise<ReplicaName[]> {
  const shares = (one: ReplicaName): boolean =>
    isCovered(config, one) && config.replicas[replicaText(one)]?.process === undefined;
  if (!shares(replica)) return [];
  return (await knownReplicas(files, config.stateDir))
    .map((store) => store.replica)
    .filter((other) => replicaText(other) !== replicaText(replica) && shares(other));
}

/** A stopped migration leaves a record without a lock, and a deletion may leave only the lock. */
function isCovered({ hostedReplicas, stateDir }: AgentConfig, replica: ReplicaName): boolean {
  if (hostedReplicas === undefined) return false;
  const { lock, holder, record } = replicaDirectory(stateDir, replica);
  return existsSync(lock) && (existsSync(holder) || existsSync(record));
}
