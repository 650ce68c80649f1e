/**
 * Makes clusters of the replicas that machines have reported. A group is complete only if each of
 * its nodes names exactly the members that were found (ROLL-8). Pure.
 */
import type { DiscoveredMember } from '../../activities/contract.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { isSameRaftId } from '../../core/raft/raft-id.ts';
import type { FoundReplica } from './ask-machines.ts';

type FoundMember = DiscoveredMember & { readonly host: string };

export interface IncompleteGroup {
  readonly cluster: string;
  readonly reason: string;
}

export interface Groups {
  readonly complete: readonly DeclaredCluster[];
  readonly incomplete: readonly IncompleteGroup[];
}

const byName = new Intl.Collator('en', { numeric: true }).compare;

/**
 * Sorts the found replicas into their Raft groups.
 * @param wanted the names of the groups, in their order; by default all, sorted by name
 */
export function assembleGroups(found: readonly FoundReplica[], wanted?: readonly string[]): Groups {
  const groups = new Map<string, FoundReplica[]>();
  for (const one of found.toSorted((a, b) => byName(a.replica.member, b.replica.member))) {
    groups.set(one.replica.cluster, [...(groups.get(one.replica.cluster) ?? []), one]);
  }
  const complete: DeclaredCluster[] = [];
  const incomplete: IncompleteGroup[] = [];
  for (const cluster of new Set(wanted ?? [...groups.keys()].toSorted(byName))) {
    const replicas = groups.get(cluster) ?? [];
    const members = replicas.filter((one): one is FoundMember => !('problem' in one));
    const unusable = replicas.flatMap((one) =>
      'problem' in one ? `${nameOf(one)}: ${one.problem}` : [],
    );
    const reason = unusable.length > 0 ? unusable.join('; ') : obstacleOf(members);
    if (reason === null) complete.push(clusterOf(cluster, members));
    else incomplete.push({ cluster, reason });
  }
  return { complete, incomplete };
}

function obstacleOf(members: readonly FoundMember[]): string | null {
  if (members.length === 0) return 'none of these machines has a replica of it';
  for (const one of members) {
    const others = members.filter((other) => other !== one);
    const namesake = others.find(({ replica }) => replica.member === one.replica.member);
    if (namesake) return `${nameOf(one)} and ${nameOf(namesake)} need different member names`;
    const twin = others.find(({ raftId }) => isSameRaftId(raftId, one.raftId));
    if (twin) return `the adapters of ${nameOf(one)} and ${nameOf(twin)} both reach ${one.raftId}`;
  }
  for (const one of members) {
    const missing = one.peers.filter(
      (id) => !members.some(({ raftId }) => isSameRaftId(raftId, id)),
    );
    if (missing.length > 0) return `no replica was found for ${missing.join(', ')}`;
    const extra = members.find(({ raftId }) => !one.peers.some((id) => isSameRaftId(raftId, id)));
    if (extra)
      return `${nameOf(extra)} (${extra.raftId}) is not in the Raft configuration of ${nameOf(one)}`;
  }
  // Its location may still change, so a member that soaks does not count as migrated.
  const busy = members.find(({ migrationId }) => migrationId !== null);
  return busy ? `migration ${busy.migrationId} of ${nameOf(busy)} is still open` : null;
}

function clusterOf(cluster: string, found: readonly FoundMember[]): DeclaredCluster {
  const members = found.map(({ replica: { member }, host, raftId, source }) => ({
    member,
    host,
    agentId: null,
    raftId,
    source,
    process: null,
  }));
  return { cluster, labels: {}, members };
}

function nameOf({ replica, host }: FoundReplica): string {
  return `${replica.member} on ${host}`;
}
