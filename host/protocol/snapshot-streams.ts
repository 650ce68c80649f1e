/** Streams snapshots. A snapshot is either complete at the end of its stream, or discarded. */
import { once } from 'node:events';
import type { Writable } from 'node:stream';

import type { ServerReadableStream, ServerWritableStream } from '@grpc/grpc-js';

import { hasCode, QuorumshiftError } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { SnapshotPipe } from '../../storage/image/snapshot-pipe.ts';
import type {
  ReadSnapshotRequest,
  ReadSnapshotResponse,
  SnapshotBegin,
  SnapshotEnd,
  WriteResponse,
  WriteSnapshotRequest,
} from '../proto/gen/storage_host.ts';
import type { ServedReplica } from '../replicas/served-replica.ts';
import { incoming, inTime } from './incoming-messages.ts';
import {
  fileMessage,
  invalidRequest,
  mutationOf,
  replicaOf,
  snapshotMessage,
  snapshotMetaOf,
} from './messages.ts';
import { IncomingTree, outgoingTree, refuseOldClient } from './whole-tree.ts';
import type { FindReplica } from './write-session.ts';

/** Where a snapshot that is being written goes. */
interface Writing {
  readonly served: ServedReplica;
  readonly epoch: bigint;
  readonly pipe: SnapshotPipe;
  readonly tree: IncomingTree;
  readonly isWholeTree: boolean;
  hasFile: boolean;
}

export interface SnapshotCalls {
  readonly find: FindReplica;
  /** How long a stream may be idle. */
  readonly idleMs: number;
}

/**
 * @throws errors from beginning, writing or publishing the snapshot, and `session.stream-idle`. No
 *   part of the snapshot is then visible
 */
export async function writeSnapshot(
  call: ServerReadableStream<WriteSnapshotRequest, WriteResponse>,
  { find, idleMs }: SnapshotCalls,
): Promise<WriteResponse> {
  let writing: Writing | null = null;
  try {
    for await (const { part } of incoming(call, partBytes, idleMs)) {
      writing?.served.requireAdmitted(writing.epoch);
      if (part === undefined) throw invalidRequest('a part of a snapshot must be of a known kind');
      if (part.$case === 'begin') {
        if (writing !== null) throw invalidRequest('the snapshot’s metadata was sent twice');
        writing = await begin(find(replicaOf(part.value.replica)), part.value);
        continue;
      }
      if (writing === null) throw invalidRequest('a snapshot must begin with its metadata');
      if (part.$case === 'end') return await publish(writing, part.value);
      if (part.$case === 'bytes') {
        if (!writing.hasFile && (part.value.length > 0 || !writing.isWholeTree)) {
          throw invalidRequest('bytes must follow the header of their file');
        }
        // An empty part is a keep-alive, sent while the client's state machine computes.
        if (part.value.length > 0) await writing.pipe.push(part.value);
        continue;
      }
      const file = writing.tree.add(part.value);
      if (file !== null) await writing.pipe.begin({ ...file, bytes: 0 });
      writing.hasFile = file !== null;
    }
    throw invalidRequest('the stream ended before the end of the snapshot');
  } catch (error) {
    await writing?.pipe.abandon();
    throw error;
  }
}

async function begin(served: ServedReplica, message: SnapshotBegin): Promise<Writing> {
  const { epoch, metadata, wholeTree: isWholeTree = false } = message;
  served.requireAdmitted(epoch);
  if (!isWholeTree) {
    // A damaged snapshot must remain replaceable.
    const present = await served.latestSnapshot().catch(() => null);
    await present?.close();
    const unlisted = present?.files.filter(({ listing }) => listing === 'unlisted') ?? [];
    const replica = replicaText(served.replica);
    refuseOldClient(unlisted, { action: 'replace the snapshot of', replica });
  }
  const pipe = new SnapshotPipe(await served.beginSnapshot(epoch, snapshotMetaOf(metadata)));
  return { served, epoch, pipe, tree: new IncomingTree(), isWholeTree, hasFile: false };
}

/** The size of the only part of a message that may be large. */
function partBytes({ part }: WriteSnapshotRequest): number {
  return part?.$case === 'bytes' ? part.value.length : 0;
}

async function publish(
  { served, epoch, pipe, tree, isWholeTree }: Writing,
  { sequence, mutation }: SnapshotEnd,
): Promise<WriteResponse> {
  const rest = mutation === undefined ? {} : mutationOf(mutation);
  for (const file of isWholeTree ? tree.directories() : []) await pipe.begin({ ...file, bytes: 0 });
  const snapshot = await pipe.prepare();
  try {
    await served.apply(epoch, { ...rest, snapshot });
  } catch (error) {
    // If the outcome of a failure is unknown, the next opening decides it.
    if (isRefusal(error) && !served.isPoisoned) await snapshot.abort();
    throw error;
  }
  return { sequence };
}

/** Whether the mutation was refused before any effect, so that its snapshot can be aborted. */
function isRefusal(error: unknown): boolean {
  if (hasCode(error, 'session.fenced')) return true;
  return error instanceof QuorumshiftError && /^(snapshot|log|meta|limit)\./.test(error.code);
}

/** Sends the latest snapshot; an empty stream when there is none. */
export async function readSnapshot(
  call: ServerWritableStream<ReadSnapshotRequest, ReadSnapshotResponse>,
  { find, idleMs }: SnapshotCalls,
): Promise<void> {
  const replica = replicaOf(call.request.replica);
  const reader = await find(replica).latestSnapshot();
  if (reader === null) return;
  try {
    const { wholeTree = false } = call.request;
    const misread = wholeTree ? [] : reader.files.filter(({ listing }) => listing !== undefined);
    refuseOldClient(misread, { action: 'read the snapshot of', replica: replicaText(replica) });
    const files = wholeTree
      ? outgoingTree(reader.files)
      : reader.files.map((file) => ({ path: file.path, message: fileMessage(file) }));
    const metadata = snapshotMessage(reader.meta);
    await send(call, { part: { $case: 'metadata', value: metadata } }, idleMs);
    for (const { path, message } of files) {
      await send(call, { part: { $case: 'file', value: message } }, idleMs);
      for await (const value of reader.read(path)) {
        if (call.cancelled) return;
        await send(call, { part: { $case: 'bytes', value } }, idleMs);
      }
    }
  } finally {
    await reader.close();
  }
}

/** The part of a call that accepts messages. */
interface Taker<Message> extends Writable {
  readonly cancelled: boolean;
  write(message: Message): boolean;
}

/**
 * Writes one message, and waits while the client has not read the earlier ones.
 * @param idleMs how long to wait; null waits forever
 * @throws `session.stream-idle`
 */
export async function send<Message>(
  call: Taker<Message>,
  message: Message,
  idleMs: number | null = null,
): Promise<void> {
  if (call.write(message) || call.cancelled) return;
  const awaited = new AbortController();
  const { signal } = awaited;
  try {
    const taken = [once(call, 'drain', { signal }), once(call, 'cancelled', { signal })];
    await inTime(Promise.race(taken), idleMs);
  } finally {
    // Remove their listeners, which would accumulate with a slow client.
    awaited.abort();
  }
}
