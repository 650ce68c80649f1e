/** Asks this machine's server how it is, for the operator's terminal. No step relies on that. */
import type { ReadingContext } from '../../activities/agent-context.ts';
import { hasNoProcess } from '../../activities/members/absence.ts';
import { refusalOf, StatusError } from '../../activities/members/adapters/http-call.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { serverAccessOf } from '../../activities/members/adapters/registry.ts';
import { unsealKeys } from '../../activities/members/adapters/vault-seal.ts';
import { messageOf } from '../../core/errors.ts';
import { parseReplica, type ReplicaName } from '../../core/ids.ts';
import { programs } from '../../core/raft/programs.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { askCluster } from '../ask-cluster.ts';
import { agentConfigFile, type Condition, type Secrets } from '../contract.ts';
import { secretFiles, withSecrets } from './secrets.ts';

interface Server {
  readonly replica: ReplicaName;
  readonly uris: InstanceUris;
  /** According to its record. */
  readonly isStopped: boolean;
}

export async function conditionOf(context: ReadingContext, server: Server): Promise<Condition> {
  const adapter = context.memberAdapter(server.replica);
  const unanswered = { role: null, hasLeader: false, voters: 0, problem: null, forMs: 0 };
  if (adapter === null) return { ...unanswered, kind: server.isStopped ? 'down' : 'unknown' };
  try {
    const { role, leader, members } = await adapter.view();
    const voters = members.filter(({ voter }) => voter).length;
    return { ...unanswered, kind: 'up', role, hasLeader: leader !== null, voters };
  } catch (error) {
    const kind = await kindOf(context, server, error);
    const access = kind === 'sealed' ? serverAccessOf(context.config, server.replica) : null;
    const keys = await unsealKeys(access);
    const unsealing = access && { command: programs[access.kind].command, ...(keys && { keys }) };
    return { ...unanswered, kind, problem: messageOf(error), ...unsealing };
  }
}

async function kindOf(
  context: ReadingContext,
  server: Server,
  error: unknown,
): Promise<Condition['kind']> {
  if (error instanceof Sealed) return 'sealed';
  if (refusalOf(error) !== null) return 'denied';
  // A server responds so during an election.
  if (error instanceof StatusError) return 'up';
  const isClosed = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
  return isClosed || server.isStopped || (await hasNoProcess(context, server)) ? 'down' : 'silent';
}

/** Whether the server answers with these in place of the stored ones. Keeps none of them. */
export async function acceptsSecrets(secrets: Secrets): Promise<boolean> {
  const config = await readAgentConfig(agentConfigFile);
  const [name] = Object.keys(config.replicas);
  const access = name === undefined ? null : serverAccessOf(config, parseReplica(name));
  if (access === null) return false;
  const stored = Object.values(secretFiles());
  return withSecrets(secrets, async (files) => {
    const used = Object.entries(files).filter(([kind]) =>
      stored.includes(String(Reflect.get(access, kind))),
    );
    return (
      (await askCluster({ ...access, ...Object.fromEntries(used) }).catch(() => null)) !== null
    );
  });
}
