/** Lists the storage host's replicas, each with its location and the members of its group. */
import { hasCode, messageOf } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import { requireWanted } from '../../host/replicas/deletion-request.ts';
import { knownLocation } from '../../host/replicas/registered-location.ts';
import { checkRoots, recordStore, type AgentContext } from '../agent-context.ts';
import type {
  DiscoveredMember,
  DiscoveredReplica,
  ListReplicasRequest,
  ReplicaPage,
} from '../contract.ts';

/** Their nodes are queried at once, and a page stays near 10 kB. */
const mostReplicas = 16;
const shownCharacters = 500;

/**
 * Lists one page of replicas. Pages follow the names, so a replica that is deleted meanwhile hides
 * no other.

 * @throws `host.unreachable`
 */
export async function discoverReplicas(
  context: AgentContext,
  { after, limit }: ListReplicasRequest,
): Promise<ReplicaPage> {
  const socket = context.config.hostAdminSocket;
  const all = await AdminClient.use({ socket }, (client) => client.list());
  const rest = all
    .filter(({ replica }) => after === null || replica > after)
    .toSorted((a, b) => (a.replica < b.replica ? -1 : 1));
  const page = rest.slice(0, Math.min(limit, mostReplicas));
  const discovered = await Promise.all(
    page.map((status): Promise<DiscoveredReplica> =>
      memberOf(context, status).catch((error: unknown) => ({
        replica: parseReplica(status.replica),
        problem: messageOf(error).slice(0, shownCharacters),
        ...(hasCode(error, 'replica.deleted') && { isDeleted: true }),
      })),
    ),
  );
  const next = page.length < rest.length ? (page.at(-1)?.replica ?? null) : null;
  return { replicas: [], discovered, next, total: all.length };
}

/**
 * Describes a hosted replica as a member, from its record and its node's view of the group.
 * @throws Error whose message says why the replica cannot be a member of a rollout
 */
async function memberOf(context: AgentContext, status: ReplicaStatus): Promise<DiscoveredMember> {
  const replica = parseReplica(status.replica);
  await requireWanted(recordStore(context, { replica }));
  if (status.refusal !== '' && !status.withProcess)
    throw new Error(`its storage host refuses it: ${status.refusal}`);
  const source = await knownLocation(recordStore(context, { replica }));
  if (source === null)
    throw new Error('the agent has no record of it: give the agent the storage host’s "stateDir"');
  await checkRoots(context, [source]);
  const adapter = context.memberAdapter(replica);
  if (adapter === null)
    throw new Error('it has no adapter: add "hostedReplicas" to agent.json, and restart the agent');
  const { raftId = replica.member, members } = await adapter.view().catch((cause: unknown) => {
    throw new Error(`its node does not report its group: ${messageOf(cause)}`, { cause });
  });
  const peers = members.map((peer) => peer.raftId);
  return { replica, source, raftId, peers, migrationId: status.migrationId || null };
}
