/** Writes in the form of the Go client, which is the only one that `boltdb` and `wal` accept. */
import type { SnapshotMeta } from '../../../storage/contracts.ts';
import { canonicalMeta } from '../../../storage/families/hashicorp/snapshots/snapshot-meta.ts';
import type { ModelMutation, StateModel } from '../../../storage/testing/state-model.ts';

/** Encodes a command that has data, and neither a time nor extensions. */
export function commandPayload(data: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(1, 0, 4), Buffer.alloc(17), data]);
}

/** Returns the stable keys of a term and its vote, in the order in which the library saves them. */
export function voteKeys(term: bigint, candidate?: Uint8Array | null): [string, Buffer][] {
  const number = Buffer.alloc(8);
  number.writeBigUInt64BE(term);
  const vote = candidate && { LastVoteTerm: number, LastVoteCand: Buffer.from(candidate) };
  return Object.entries({ CurrentTerm: number, ...vote });
}

export function snapshotMeta(index: bigint, term: bigint): SnapshotMeta {
  const servers = [{ Suffrage: 0, ID: 'n1', Address: '127.0.0.1:1' }];
  const id = `${term}-${index}-1`;
  return canonicalMeta({ version: 1n, id, index, term, servers, configurationIndex: 1n });
}

/** Converts a mutation of the conformance suite, which is to be applied to `model`. */
export function asHashicorpWrite(model: StateModel, mutation: ModelMutation): ModelMutation {
  const { entries, meta, snapshot } = mutation;
  const converted = { ...mutation };
  if (entries !== undefined) {
    const list = entries.list.map((one) => ({ ...one, payload: commandPayload(one.payload) }));
    converted.entries = { ...entries, list };
  }
  if (meta !== undefined && meta.auxiliary === undefined) {
    const auxiliary = new Map(voteKeys(meta.term ?? model.meta.term, meta.votedFor));
    converted.meta = { ...meta, auxiliary };
  }
  if (snapshot !== undefined) {
    const content = Buffer.concat(snapshot.files.map((file) => file.content));
    converted.snapshot = {
      meta: snapshotMeta(snapshot.meta.lastIncludedIndex, snapshot.meta.lastIncludedTerm),
      files: [{ path: 'state.bin', content, userMeta: null }],
    };
  }
  return converted;
}
