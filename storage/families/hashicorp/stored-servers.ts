/** Reads the servers of a Raft group from a member's files, for when no leader can be asked. */
import { allBytes, allTexts, parseMessage } from '../../braft-payloads/protobuf.ts';
import type { StoredServer } from '../../contracts.ts';
import { payloadAt } from '../../entry-batch.ts';
import { configurationIn } from './log-payload.ts';
import { RaftDirectory, type RaftPlace } from './raft-directory.ts';
import { serversIn } from './snapshots/snapshot-meta.ts';
import { vaultSetting } from './vault-index.ts';

/** The newest configuration, which may not be committed. Takes no lock. @throws `data.corrupt` */
export async function storedServers(place: RaftPlace): Promise<StoredServer[]> {
  const ofVault = await vaultSetting(place.files, place.uri.directory, 'latest_config');
  if (ofVault !== null) return vaultServers(ofVault);
  const { state, store } = await RaftDirectory.open(place, 'peek');
  try {
    let newest = Buffer.from(state.snapshot?.auxiliary.get('Configuration') ?? []);
    const how = { maxBytes: 2 ** 20, passing: true, statesPayloads: false };
    for await (const batch of store.read(state.firstIndex, state.lastIndex, how)) {
      for (let i = 0; i < batch.count; i += 1) {
        const found = configurationIn(payloadAt(batch, i));
        if (found !== null) newest = Buffer.from(found);
      }
    }
    return (serversIn(newest) ?? []).map(({ ID, Address }) => ({ raftId: ID, address: Address }));
  } finally {
    await store.close();
  }
}

/** `ConfigurationValue { repeated Server servers = 2; }`, `Server { id = 2; address = 3; }` */
function vaultServers(message: Buffer): StoredServer[] {
  return allBytes(parseMessage(message).fields, 2).map((server) => {
    const { fields } = parseMessage(server);
    return { raftId: allTexts(fields, 2).join(''), address: allTexts(fields, 3).join('') };
  });
}
