/**
 * Term, vote and auxiliary data of a local instance. braft keeps term and vote in `raft_meta` (or
 * in a LevelDB). Anything else that a library needs is stored in `quorumshift_meta`, which braft
 * ignores. That file is beside `raft_meta`, or in the log directory if the metadata is in a shared
 * LevelDB. It also holds term and vote, and the values that they replaced. It is written first and
 * is authoritative.
 *
 * After a crash between the two writes, `raft_meta` shows the replaced values, and is brought up to
 * date. If it shows other values, braft has run since, and the newer of the two wins: a higher
 * term, or a vote over none. The exception is a damaged `raft_meta`. Beside `quorumshift_meta` it
 * has a checksum, and a wrong checksum shows that braft has not rewritten it
 * (storage/families/local/format/protobuf-file.ts).
 *
 * An instance that is open for writing has `quorumshift_meta` even without auxiliary data, so that
 * the vote of a braft client gets the checksum. A copy that was only staged has braft's bytes.
 */
import { join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import {
  anyPeerText,
  isAnyPeer,
  isSamePeer,
  parsePeerId,
  type PeerId,
} from '../../../braft-payloads/peer-id.ts';
import type { RaftMeta } from '../../../contracts.ts';
import {
  metaFromJson,
  metaToJson,
  readSealed,
  termAndVoteFromJson,
  termAndVoteToJson,
  writeSealed,
  type MetaJson,
  type TermAndVoteJson,
} from '../../../files/checksummed-json.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { initialMeta, sameVote, voteText } from '../../../meta-rules.ts';
import { decodeStableMeta, encodeStableMeta } from '../format/messages.ts';
import {
  findProtobufFile,
  maxSmallFileBytes,
  writeProtobufFile,
  type FoundProtobufFile,
} from '../format/protobuf-file.ts';
import { raftMetaName, raftMetaPath, type LocalPlaces } from '../paths.ts';
import { MergedMeta, readMergedMeta } from './merged-meta.ts';

export const auxiliaryMetaName = 'quorumshift_meta';
const auxiliaryFormat = 'quorumshift-meta/1';

type TermAndVote = Pick<RaftMeta, 'term' | 'votedFor'>;

/** Content of `quorumshift_meta`. */
interface AuxiliaryMetaJson extends MetaJson {
  /** Term and vote that were stored before it was written. */
  readonly over: TermAndVoteJson;
}

export interface LoadedMeta {
  readonly meta: RaftMeta;
  /** What braft's own store holds; null when it is absent, or damaged where ours is not. */
  readonly stable: TermAndVote | null;
  /** Whether `raft_meta` is sealed. */
  readonly isSealed: boolean;
  readonly hasAuxiliaryFile: boolean;
  readonly warnings: readonly string[];
}

export interface MetaAddress {
  readonly files: FileLayer;
  readonly places: LocalPlaces;
  readonly groupId: string | undefined;
}

function auxiliaryPath({ places }: MetaAddress): string {
  return join(places.meta.directory ?? places.log, auxiliaryMetaName);
}

/**
 * The metadata as of the disk; changes nothing.
 * @throws `data.corrupt`, `meta.conflict`
 */
export async function loadMeta(
  address: MetaAddress,
  merged: MergedMeta | null,
): Promise<LoadedMeta> {
  const path = auxiliaryPath(address);
  // It has the shape that saveMeta wrote, because its checksum is correct.
  const sealed = (await readSealed(
    address.files,
    path,
    auxiliaryFormat,
  )) as AuxiliaryMetaJson | null;
  const single = await findSingle(address);
  const isDamaged = single !== null && 'fault' in single && single.fault === 'damaged';
  const isSealed = single !== null && 'isSealed' in single && single.isSealed;
  const stable = isDamaged && sealed !== null ? null : await loadStable(address, merged, single);
  if (sealed === null) {
    if (isSealed) {
      const reason = 'it is missing, and raft_meta was written beside it';
      throw fail('data.corrupt', { file: path, offset: 0, reason });
    }
    const meta = { ...(stable ?? initialMeta), auxiliary: new Map() };
    return { meta, stable, isSealed, hasAuxiliaryFile: false, warnings: [] };
  }
  const ours = metaFromJson(sealed);
  const interrupted = stable === null || isSame(stable, termAndVoteFromJson(sealed.over));
  const chosen = interrupted ? ours : newer(path, ours, stable);
  const behind = stable === null || !isSame(stable, chosen);
  const why = isDamaged ? 'it is damaged' : 'a save was interrupted';
  return {
    meta: { ...chosen, auxiliary: ours.auxiliary },
    stable,
    isSealed,
    hasAuxiliaryFile: true,
    warnings: behind ? [`raft_meta is behind quorumshift_meta: ${why}`] : [],
  };
}

async function findSingle({ files, places }: MetaAddress): Promise<FoundProtobufFile | null> {
  const { directory } = places.meta;
  if (directory === null) return null;
  return findProtobufFile(files, raftMetaPath(directory), maxSmallFileBytes);
}

async function loadStable(
  { files, places, groupId }: MetaAddress,
  merged: MergedMeta | null,
  found: FoundProtobufFile | null,
): Promise<TermAndVote | null> {
  const { directory, database } = places.meta;
  if (found !== null && 'fault' in found) throw found.error;
  const single = found && stableFrom(found.message, raftMetaPath(directory ?? ''));
  if (database === null) return single;
  const group = groupId ?? '';
  const value = merged ? await merged.get() : await readMergedMeta(files, database, group);
  const shared = value && stableFrom(value, `${database} (key ${group})`);
  if (directory === null || (single === null && shared === null)) return shared;
  // If either is absent, braft takes that for the initial state.
  return newer(database, single ?? initialMeta, shared ?? initialMeta);
}

function stableFrom(message: Buffer, file: string): TermAndVote {
  const { term, votedFor } = decodeStableMeta(message);
  const peer = votedFor && peerOf(votedFor);
  if (votedFor === null || peer === null) {
    throw fail('data.corrupt', { file, offset: 0, reason: 'its votedfor is not a peer' });
  }
  return { term, votedFor: isAnyPeer(peer) ? null : votedFor };
}

function peerOf(votedFor: Uint8Array): PeerId | null {
  return parsePeerId(Buffer.from(votedFor).toString('latin1'));
}

/** A higher term wins. Within a term, a vote wins over none. @throws `meta.conflict` */
function newer(instance: string, a: TermAndVote, b: TermAndVote): TermAndVote {
  if (a.term !== b.term) return a.term > b.term ? a : b;
  if (b.votedFor === null || isSameCandidate(a.votedFor, b.votedFor)) return a;
  if (a.votedFor === null) return b;
  const actual = `votes of term ${a.term} are ${voteText(a.votedFor)} and ${voteText(b.votedFor)}`;
  throw fail('meta.conflict', { instance, actual });
}

/** Ignores the spelling, because a newer braft writes a fourth field. */
function isSameCandidate(a: Uint8Array | null, b: Uint8Array | null): boolean {
  const [one, other] = [a && peerOf(a), b && peerOf(b)];
  return one && other ? isSamePeer(one, other) : sameVote(a, b);
}

function isSame(a: TermAndVote, b: TermAndVote): boolean {
  return a.term === b.term && sameVote(a.votedFor, b.votedFor);
}

function encodeStable({ term, votedFor }: TermAndVote): Buffer {
  return encodeStableMeta({ term, votedFor: votedFor ?? Buffer.from(anyPeerText) });
}

/** Whether braft's own store, which holds `stable`, holds what saving `meta` would leave there. */
export function isStoredAs(meta: TermAndVote, stable: TermAndVote): boolean {
  return isSame(stable, stableFrom(encodeStable(meta), raftMetaName));
}

/** The metadata of an instance open for writing. */
export class MetaStore {
  readonly #address: MetaAddress;
  readonly #merged: MergedMeta | null;
  #stable: TermAndVote | null;
  #hasAuxiliaryFile: boolean;
  /** Whether `raft_meta` is sealed. */
  #isSealed: boolean;
  #sealsVotes = false;
  readonly loaded: LoadedMeta;

  private constructor(address: MetaAddress, merged: MergedMeta | null, loaded: LoadedMeta) {
    this.#address = address;
    this.#merged = merged;
    this.#stable = loaded.stable;
    this.#hasAuxiliaryFile = loaded.hasAuxiliaryFile;
    this.#isSealed = loaded.isSealed;
    this.loaded = loaded;
  }

  /** Changes nothing of this group. Call {@link complete} before the first change. */
  static async open(address: MetaAddress): Promise<MetaStore> {
    const { database } = address.places.meta;
    const merged =
      database === null ? null : await MergedMeta.open(database, address.groupId ?? '');
    try {
      return new MetaStore(address, merged, await loadMeta(address, merged));
    } catch (error) {
      await merged?.close();
      throw error;
    }
  }

  /** Whether neither braft's own store nor the file beside it holds any. */
  get isAbsent(): boolean {
    return this.loaded.stable === null && !this.loaded.hasAuxiliaryFile;
  }

  /** Whether braft's own store holds a term or vote other than these. */
  holdsOtherThan(meta: TermAndVote): boolean {
    return this.#stable !== null && !isStoredAs(meta, this.#stable);
  }

  /**
   * Without auxiliary data our file is written only beside an existing `raft_meta`. It cannot
   * replace a lost one, because braft may have voted since.
   * @throws `data.corrupt`
   */
  async refuseLostVote(): Promise<void> {
    const { files, places } = this.#address;
    const { hasAuxiliaryFile, meta } = this.loaded;
    if (places.meta.directory === null || !hasAuxiliaryFile || meta.auxiliary.size > 0) return;
    const file = raftMetaPath(places.meta.directory);
    if ((await files.stat(file)) !== null) return;
    const reason = `it is missing, and may have held a later vote than ${auxiliaryMetaName}`;
    throw fail('data.corrupt', { file, offset: 0, reason });
  }

  /**
   * Completes `raft_meta` if a save was interrupted, and gives it its checksum from now on. A new
   * instance gets its first `raft_meta`, so an absent one has been lost.
   */
  async complete(): Promise<void> {
    const { hasAuxiliaryFile, meta } = this.loaded;
    // A LevelDB has checksums of its own.
    this.#sealsVotes = this.#address.places.meta.directory !== null;
    if (hasAuxiliaryFile || this.isAbsent) await this.#saveStable(meta);
    else await this.save(meta);
  }

  /** Durable when resolved; a crash leaves the metadata before or after. */
  async save(meta: RaftMeta): Promise<void> {
    // With the first term and no vote, the directory must still count as unused
    // (storage/families/local/path-state.ts).
    const needsSeal = this.#sealsVotes && !isSame(meta, initialMeta);
    if (meta.auxiliary.size > 0 || this.#hasAuxiliaryFile || needsSeal) {
      const { files } = this.#address;
      const over = termAndVoteToJson(this.#stable ?? initialMeta);
      const value: AuxiliaryMetaJson = { ...metaToJson(meta), over };
      const path = auxiliaryPath(this.#address);
      await writeSealed(files, path, { format: auxiliaryFormat, value });
      this.#hasAuxiliaryFile = true;
    }
    await this.#saveStable(meta);
  }

  async #saveStable(meta: TermAndVote): Promise<void> {
    const { directory } = this.#address.places.meta;
    const isSealed = this.#hasAuxiliaryFile;
    const lacksSeal = isSealed && directory !== null && !this.#isSealed;
    if (!lacksSeal && this.#stable !== null && isSame(this.#stable, meta)) return;
    const message = encodeStable(meta);
    if (directory !== null) {
      await writeProtobufFile(this.#address.files, raftMetaPath(directory), message, { isSealed });
      this.#isSealed = isSealed;
    }
    await this.#merged?.put(message);
    this.#stable = { term: meta.term, votedFor: meta.votedFor };
  }

  async close(): Promise<void> {
    await this.#merged?.close();
  }
}
