/**
 * Lets the conformance suite run on a family that holds only states of hashicorp/raft (FAM-7). The
 * suite's states are spelled as that library would spell them, and the real family stores the
 * result:
 *
 * - An entry's type and payload become the LogType and Data.
 * - The term and the vote become the three stable keys, and other metadata becomes further keys.
 * - A snapshot's files are concatenated. Its description becomes the ID of a server.
 */
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';

import { fail } from '../../core/errors.ts';
import type {
  Family,
  FamilyLimits,
  Instance,
  PreparedSnapshot,
  RaftMeta,
  SnapshotFile,
  SnapshotMeta,
  SnapshotReader,
  SnapshotWriter,
  StagingInstance,
} from '../contracts.ts';
import { batchOf, entryAt, EntryType, type EntryBatch, type LogEntry } from '../entry-batch.ts';
import { manageInstance, type StoreEngine } from '../managed-instance.ts';
import { rawVoteKeys } from '../meta-rules.ts';
import { metaUpdateTo } from '../replication/recovery/recover-pair.ts';
import { byPathBytes, SnapshotPaths, snapshotPathFault } from '../snapshots/snapshot-path.ts';

/** Of the form in docs/integrate/go-integration.md. */
const payloadHeaderBytes = 20;
const stateName = 'state.bin';
/** The msgpack of a configuration, before and after the 16-bit length and the text of an ID. */
const beforeId = Buffer.from('\x81\xa7Servers\x91\x83\xa7Address\xa5suite\xa2ID\xda', 'latin1');
const afterId = Buffer.from('\xa8Suffrage\x00', 'latin1');

/** The family itself, if it holds the states of any library. */
export function anyStateFamily(family: Family): Family {
  const { form, ...own } = family.limits;
  if (form === undefined) return family;
  const maxPayloadBytes = own.maxPayloadBytes - payloadHeaderBytes;
  const limits: FamilyLimits = { ...own, maxPayloadBytes, path: snapshotPathFault };
  return {
    ...family,
    limits,
    limitsAt: () => limits,
    open: async (uris, mode, context) => {
      const inner = await family.open(uris, mode, context);
      const { meta, snapshot, ...range } = inner.state();
      const state = {
        ...range,
        meta: plainMeta(meta),
        snapshot: snapshot && treeOf(snapshot).meta,
      };
      const readOnly = mode === 'read-only';
      return manageInstance(engineOn(inner), {
        uris,
        family: family.name,
        limits,
        readOnly,
        state,
      });
    },
    stage: async (uris, context) => stagingOn(await family.stage(uris, context)),
  };
}

function engineOn(inner: Instance): StoreEngine {
  return {
    commit: async ({ snapshot, resetTo, firstKept, lastKept, append, meta }) => {
      const after = (append[0]?.firstIndex ?? 0n) - 1n;
      await inner.apply({
        ...(snapshot && { snapshot: (snapshot as Wrapped).inner }),
        ...(resetTo !== undefined && { reset: resetTo }),
        ...(firstKept !== undefined && { truncate: { firstKept } }),
        ...(lastKept !== undefined && { truncate: { lastKept } }),
        ...(append.length > 0 && { entries: { after, batches: append.map(spelledBatch) } }),
        ...(meta && metaUpdateTo(inner.state().meta, spelledMeta(meta))),
      });
    },
    async *read(from, to, options) {
      for await (const batch of inner.read(from, to, options)) {
        yield mapBatch(batch, ({ payload }) => ({
          type: payload[1] as number,
          payload: payload.subarray(payloadHeaderBytes),
        }));
      }
    },
    snapshots: {
      latest: async () => {
        const reader = await inner.snapshots.latest();
        return reader && treeReader(reader, inner.uris.log);
      },
      begin: async (meta) => treeWriter(meta, (spelled) => inner.snapshots.begin(spelled)),
      found: async () =>
        (await inner.snapshots.found()).map((found) => ({ ...wrap(found), tag: found.tag })),
    },
    close: () => inner.close(),
  };
}

function stagingOn(inner: StagingInstance): StagingInstance {
  return {
    uris: inner.uris,
    progress: inner.progress,
    begin: (firstIndex) => inner.begin(firstIndex),
    append: (batch) => inner.append(spelledBatch(batch)),
    setMeta: (meta) => inner.setMeta(spelledMeta(meta)),
    snapshot: async (meta) => treeWriter(meta, (spelled) => inner.snapshot(spelled)),
    checkpoint: (progress) => inner.checkpoint(progress),
    publish: () => inner.publish(),
    close: () => inner.close(),
  };
}

function mapBatch(batch: EntryBatch, change: (entry: LogEntry) => Partial<LogEntry>): EntryBatch {
  const entries = Array.from({ length: batch.count }, (_, i) => entryAt(batch, i));
  return batchOf(entries.map((entry) => ({ ...entry, ...change(entry) })));
}

function spelledBatch(batch: EntryBatch): EntryBatch {
  return mapBatch(batch, ({ type, payload }) => {
    const header = Buffer.concat(
      [Buffer.of(1, type, payload.length > 0 ? 4 : 0)],
      payloadHeaderBytes,
    );
    return { type: EntryType.DATA, payload: Buffer.concat([header, payload]) };
  });
}

const keyPrefix = 'suite/';
/** No value then has 8 bytes, which raft-wal's URI would have to declare. */
const padding = Buffer.alloc(9);

function spelledMeta({ term, votedFor, auxiliary }: RaftMeta): RaftMeta {
  const number = Buffer.alloc(8);
  number.writeBigInt64BE(term);
  const keys = new Map<string, Uint8Array>([[rawVoteKeys.currentTerm, number]]);
  if (votedFor !== null) {
    keys.set(rawVoteKeys.lastVoteTerm, number).set(rawVoteKeys.lastVoteCandidate, votedFor);
  }
  for (const [key, value] of auxiliary) keys.set(keyPrefix + key, Buffer.concat([padding, value]));
  return { term, votedFor, auxiliary: keys };
}

function plainMeta({ term, votedFor, auxiliary }: RaftMeta): RaftMeta {
  const own = [...auxiliary].filter(([key]) => key.startsWith(keyPrefix));
  const plain = own.map(
    ([key, value]) => [key.slice(keyPrefix.length), value.subarray(padding.length)] as const,
  );
  return { term, votedFor, auxiliary: new Map(plain) };
}

interface Tree {
  readonly meta: SnapshotMeta;
  readonly files: readonly SnapshotFile[];
}

interface Wrapped extends PreparedSnapshot, Tree {
  readonly inner: PreparedSnapshot;
}

function treeOf({ auxiliary }: SnapshotMeta): Tree {
  const configuration = Buffer.from(auxiliary.get('Configuration') ?? []);
  const id = configuration.subarray(beforeId.length + 2, -afterId.length).toString();
  return deserialize(Buffer.from(id, 'base64')) as Tree;
}

function spelledSnapshot(tree: Tree): SnapshotMeta {
  const { lastIncludedIndex: index, lastIncludedTerm: term } = tree.meta;
  const server = Buffer.from(serialize(tree).toString('base64'));
  const length = Buffer.of(server.length >> 8, server.length);
  // One of three, so that snapshots of the same index meet in both orders, and under one name.
  const digit = createHash('sha256').update(server).digest().readUInt8() % 3;
  const auxiliary = new Map([
    ['ID', Buffer.from(`${term}-${index}-${digit}`)],
    ['Version', Buffer.from('1')],
    ['ConfigurationIndex', Buffer.from('1')],
    ['Configuration', Buffer.concat([beforeId, length, server, afterId])],
  ]);
  return { ...tree.meta, peers: [], oldPeers: [], auxiliary };
}

function wrap(inner: PreparedSnapshot): Wrapped {
  return { ...treeOf(inner.meta), inner, abort: () => inner.abort() };
}

function treeWriter(
  meta: SnapshotMeta,
  begin: (spelled: SnapshotMeta) => Promise<SnapshotWriter>,
): SnapshotWriter {
  const paths = new SnapshotPaths();
  const given: (SnapshotFile & { content: Buffer })[] = [];
  return {
    file: async (file, pieces) => {
      paths.addFile(file);
      const parts: Buffer[] = [];
      for await (const piece of pieces) parts.push(Buffer.from(piece));
      const content = Buffer.concat(parts);
      given.push({ path: file.path, userMeta: file.userMeta, bytes: content.length, content });
    },
    prepare: async (tag) => {
      const sorted = given.toSorted(byPathBytes);
      const files = sorted.map(({ content: _content, ...file }) => file);
      const writer = await begin(spelledSnapshot({ meta, files }));
      await writer.file(
        { path: stateName, userMeta: null },
        sorted.map(({ content }) => content),
      );
      return wrap(await writer.prepare(tag));
    },
    abort: async () => {},
  };
}

function treeReader(reader: SnapshotReader, instance: string): SnapshotReader {
  const { meta, files } = treeOf(reader.meta);
  return {
    meta,
    files,
    treePath: null,
    async *read(path) {
      const position = files.findIndex((file) => file.path === path);
      if (position < 0) throw fail('snapshot.file-missing', { instance, path });
      let start = files.slice(0, position).reduce((sum, { bytes }) => sum + bytes, 0);
      let end = start + (files[position]?.bytes ?? 0);
      for await (const piece of reader.read(stateName)) {
        const part = piece.subarray(Math.max(0, start), Math.max(0, end));
        if (part.length > 0) yield part;
        [start, end] = [start - piece.length, end - piece.length];
      }
    },
    close: () => reader.close(),
  };
}
