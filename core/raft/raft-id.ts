/**
 * Raft ids are text, except that braft has several spellings of one peer: `ip:port[:index[:role]]`.
 * The index defaults to 0, and the role, 1 for a witness, is not part of the peer's identity
 * (`PeerId::parse` and `operator==` in braft's configuration.h). Pure.
 */

const braftPeerId = /^([^:\s]+:\d+)(?::(\d+)(?::([01]))?)?$/;

/** The same text for every spelling of an id. */
export function raftIdKey(raftId: string): string {
  const [, address, index = '0'] = braftPeerId.exec(raftId) ?? [];
  return address === undefined ? raftId : `${address}:${index}`;
}

export function isSameRaftId(one: string, other: string): boolean {
  return raftIdKey(one) === raftIdKey(other);
}

/** Whether the id is that of a braft witness. */
export function isWitnessId(raftId: string): boolean {
  return braftPeerId.exec(raftId)?.[3] === '1';
}
