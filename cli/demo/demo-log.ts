/**
 * The log that all members of a demo cluster write. It is a function of the cluster's name and the
 * time, so the members agree without talking to each other, and every entry can be checked later.
 */
import { createHash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { credentials } from '@grpc/grpc-js';

import { hasCode, messageOf } from '../../core/errors.ts';
import { fromGrpcError } from '../../host/protocol/grpc-errors.ts';
import { StorageHostClient, type ReadResponse } from '../../host/proto/gen/storage_host.ts';
import { entryAt, EntryType, parseCanonicalRun, type LogEntry } from '../../storage/entry-batch.ts';

/** Each log begins with 2 MiB, so that a copy takes a moment. */
const oldEntries = 2048n;
const oldEntryBytes = 1024;

/** Small, because a forgotten demo should not fill the disk: about 3 MB an hour for a replica. */
const newEntryBytes = 64;
const entriesPerSecond = 10;

/** The rate swings by 30 % in a cycle of about a minute. */
const swing = { entries: 30, seconds: 10 };

/** A storage host is ready before it has opened its slow replicas. */
const openWithinMs = 120_000;
const askAgainMs = 250;

export const term = 1n;

export function demoEntry(cluster: string, index: bigint): LogEntry {
  const outputLength = index <= oldEntries ? oldEntryBytes : newEntryBytes;
  const payload = createHash('shake128', { outputLength }).update(`${cluster} ${index}`).digest();
  return { index, term, type: EntryType.DATA, payload };
}

/** The last entry that a member should have this long after the demo began. */
export function dueIndex(sinceMs: number): bigint {
  const seconds = Math.max(0, sinceMs / 1000);
  const entries = entriesPerSecond * seconds + swing.entries * Math.sin(seconds / swing.seconds);
  return oldEntries + BigInt(Math.floor(entries));
}

export function connectHost(socket: string): StorageHostClient {
  const options = { 'grpc.max_reconnect_backoff_ms': 500, 'grpc.enable_http_proxy': 0 };
  return new StorageHostClient(`unix:${socket}`, credentials.createInsecure(), options);
}

/** A unary call as a promise. */
export function called<Response>(
  call: (answer: (error: Error | null, response: Response) => void) => unknown,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    call((error, response) => (error === null ? resolve(response) : reject(error)));
  });
}

/** How many of the entries `1..acknowledged` the storage host returns exactly as written. */
export async function intactEntries(
  client: StorageHostClient,
  replica: { readonly cluster: string; readonly member: string },
  acknowledged: bigint,
): Promise<bigint> {
  const { lastIndex } = await called<{ lastIndex: bigint }>((answer) =>
    client.getState({ replica }, answer),
  );
  const last = lastIndex < acknowledged ? lastIndex : acknowledged;
  if (last < 1n) return 0n;
  let intact = 0n;
  const parts: AsyncIterable<ReadResponse> = client.read({ replica, first: 1n, last });
  for await (const { first, canonical } of parts) {
    const batch = parseCanonicalRun(canonical, first);
    for (let i = 0; i < batch.count; i += 1) {
      const found = entryAt(batch, i);
      const { payload, type } = demoEntry(replica.cluster, found.index);
      const isSame = Buffer.compare(found.payload, payload) === 0;
      if (isSame && found.term === term && found.type === type) intact += 1n;
    }
  }
  return intact;
}

export interface CheckedReplica {
  readonly replica: string;
  readonly acknowledged: bigint;
  /** Means nothing if there is a problem. */
  readonly intact: bigint;
  /** Why it could not be read; null if it could. */
  readonly problem: string | null;
  /** The problem is that the storage host has missed acknowledged writes itself. */
  readonly isLoss?: boolean;
}

/** @param last by cluster, the index that the storage host acknowledged last */
export async function checkLogs(
  socket: string,
  member: string,
  last: Readonly<Record<string, string>>,
): Promise<CheckedReplica[]> {
  const client = connectHost(socket);
  const untilMs = performance.now() + openWithinMs;
  const read = async (cluster: string, acknowledged: bigint) => {
    for (; ; await delay(askAgainMs)) {
      try {
        const intact = await intactEntries(client, { cluster, member }, acknowledged);
        return { intact, problem: null };
      } catch (thrown) {
        const error = fromGrpcError(thrown, socket);
        const isLoss = hasCode(error, 'pair.below-watermark');
        const isEarly = hasCode(error, 'replica.opening') || hasCode(error, 'host.unreachable');
        if (!isEarly || performance.now() > untilMs)
          return { intact: 0n, problem: messageOf(error), isLoss };
      }
    }
  };
  const checked: CheckedReplica[] = [];
  for (const [cluster, index] of Object.entries(last)) {
    const acknowledged = BigInt(index);
    const found = await read(cluster, acknowledged);
    checked.push({ replica: `${cluster}/${member}`, acknowledged, ...found });
  }
  client.close();
  return checked;
}
