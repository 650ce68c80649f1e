/**
 * The named records that an engine family keeps beside its chunks, as JSON (int64 as strings, bytes
 * as base64):
 *
 *     format    text, such as "quorumshift-rocksdb/1"
 *     range     { first, last, write, snapshot }    with each write; `snapshot` is the id of that
 *     meta      { term, votedFor, auxiliary }       with each save
 *     snapshot  { id, meta, files }                 the published tree is `snapshots/<id>/tree`
 *
 * A snapshot with unlisted or absent files has `tree` in place of `files`, so that a release that
 * does not know `listing` cannot read it.
 *
 * Each record but the first ends in a checksum of what precedes it (sealed-record.ts). Versions
 * before the checksums read such records, and write theirs without `write`, `snapshot` and
 * checksum.
 *
 * The range is authoritative, so entries outside it do not count. `write` is the number of the
 * database's last write; vote-file.ts explains its purpose. During an import, the state of the last
 * checkpoint is instead stored in the file `quorumshift-checkpoint.json` beside the database: the
 * three records and the progress. (A record that is rewritten repeatedly among millions of new
 * chunks would make RocksDB sort all of them again.)
 *
 * A numbered format leaves `range` out of appends (numbered-chunks.ts).
 *
 * decode-records.ts reads them. So does integrations/cpp, which relies on the order of members.
 */
import type { RaftMeta, SnapshotMeta, StagingProgress } from '../contracts.ts';
import { hasListing } from '../snapshots/snapshot-listing.ts';
import type { SnapshotRecord } from '../snapshots/snapshot-record.ts';
import { sealRecord } from './sealed-record.ts';

export const recordNames = ['format', 'range', 'meta', 'snapshot'] as const;

export interface LogRange {
  readonly first: bigint;
  readonly last: bigint;
}

export interface EngineState {
  /** Number of the last write. */
  readonly write: number;
  readonly range: LogRange;
  readonly meta: RaftMeta;
  readonly snapshot: SnapshotRecord | null;
}

/** Nothing of an import counts until it is published, so its database writes have no numbers. */
export interface StagingCheckpoint extends Omit<EngineState, 'write'> {
  readonly progress: StagingProgress;
}

const base64 = (value: Uint8Array): string => Buffer.from(value).toString('base64');

function jsonMeta(meta: RaftMeta) {
  const votedFor = meta.votedFor && base64(meta.votedFor);
  return { term: meta.term.toString(), votedFor, auxiliary: jsonAuxiliary(meta.auxiliary) };
}

function jsonAuxiliary(map: ReadonlyMap<string, Uint8Array>): [string, string][] {
  return [...map].map(([key, value]) => [key, base64(value)]);
}

function jsonSnapshot({ id, meta, files }: SnapshotRecord) {
  return {
    id,
    meta: jsonSnapshotMeta(meta),
    [hasListing(files) ? 'tree' : 'files']: files.map((file) => ({
      ...file,
      userMeta: file.userMeta && base64(file.userMeta),
    })),
  };
}

function jsonSnapshotMeta(meta: SnapshotMeta) {
  return {
    lastIncludedIndex: meta.lastIncludedIndex.toString(),
    lastIncludedTerm: meta.lastIncludedTerm.toString(),
    peers: meta.peers,
    oldPeers: meta.oldPeers,
    auxiliary: jsonAuxiliary(meta.auxiliary),
  };
}

function jsonRange({ first, last }: LogRange) {
  return { first: first.toString(), last: last.toString() };
}

const encode = (value: object): Buffer => sealRecord(Buffer.from(JSON.stringify(value)));

export function encodeRange({ range, write, snapshot }: Omit<EngineState, 'meta'>): Buffer {
  return encode({ ...jsonRange(range), write, snapshot: snapshot && snapshot.id });
}

export function encodeMeta(meta: RaftMeta): Buffer {
  return encode(jsonMeta(meta));
}

export function encodeSnapshot(record: SnapshotRecord): Buffer {
  return encode(jsonSnapshot(record));
}

/** Stored beside a tree that is prepared under a tag, and that no record names. */
export function encodePreparedTree(tag: string, record: SnapshotRecord): Buffer {
  return encode({ tag, record: jsonSnapshot(record) });
}

export function encodeCheckpoint(checkpoint: StagingCheckpoint): Buffer {
  const { range, meta, snapshot, progress } = checkpoint;
  return encode({
    range: jsonRange(range),
    meta: jsonMeta(meta),
    snapshot: snapshot && jsonSnapshot(snapshot),
    progress: {
      firstIndex: progress.firstIndex.toString(),
      lastIndex: progress.lastIndex.toString(),
      note: progress.note,
    },
  });
}

/** All records of the state, for publishing or creating an instance. */
export function encodeState(state: EngineState): Map<string, Buffer | null> {
  return new Map([
    ['range', encodeRange(state)],
    ['meta', encodeMeta(state.meta)],
    ['snapshot', state.snapshot && encodeSnapshot(state.snapshot)],
  ]);
}
