/** Reads the voters of a braft group from a member's state. */
import type { Instance, StoredServer } from '../contracts.ts';
import { EntryType, payloadAt, typeAt } from '../entry-batch.ts';
import { configurationPeers } from './configuration.ts';
import { normalisePeerText } from './peer-id.ts';

/**
 * The peers of the newest configuration, with the old ones during a change. Empty if the state has
 * no configuration of braft's.
 */
export async function storedPeers(instance: Instance): Promise<StoredServer[]> {
  const { firstIndex, lastIndex, snapshot } = instance.state();
  let peers = [...(snapshot?.peers ?? []), ...(snapshot?.oldPeers ?? [])];
  const after = snapshot?.lastIncludedIndex ?? 0n;
  const from = firstIndex > after ? firstIndex : after + 1n;
  for await (const batch of from > lastIndex ? [] : instance.read(from, lastIndex)) {
    for (let i = 0; i < batch.count; i += 1) {
      if (typeAt(batch, i) !== EntryType.CONFIGURATION) continue;
      const found = configurationPeers(payloadAt(batch, i));
      peers = found === null ? [] : [...found.peers, ...found.oldPeers];
    }
  }
  const ids = new Set(peers.map(normalisePeerText));
  return [...ids].map((raftId) => ({ raftId, address: raftId.replace(/:\d+:\d+$/, '') }));
}
