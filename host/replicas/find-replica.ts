/** Looks up a storage host's replicas by name. Each is served, or has a reason why it is not. */
import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { ServedReplica } from './served-replica.ts';

export type ServedReplicas = ReadonlyMap<string, ServedReplica | Error>;

/** @throws `session.unknown-replica`, or why this one cannot be served */
export function findReplica(replicas: ServedReplicas, replica: ReplicaName): ServedReplica {
  const found = replicas.get(replicaText(replica));
  if (found instanceof Error) throw found;
  if (found !== undefined) return found;
  const served = [...replicas.keys()].join(', ') || 'none';
  throw fail('session.unknown-replica', { replica: replicaText(replica), served });
}
