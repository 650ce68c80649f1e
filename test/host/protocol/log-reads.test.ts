import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type {
  ReadConfigurationsResponse,
  ReadResponse,
} from '../../../host/proto/gen/storage_host.ts';
import { EntryType, parseCanonicalRun, type LogEntry } from '../../../storage/entry-batch.ts';
import { makeHostPlace, startHost, type HostProcess } from '../support/host-process.ts';
import {
  appendMessage,
  called,
  codeOf,
  openReplica,
  replica,
  WriteStream,
} from '../support/host-session.ts';

/** 100 entries with 1,000 bytes each: terms 1, 2 (from 31) and 5 (from 71). */
const entries: LogEntry[] = Array.from({ length: 100 }, (_, i) => ({
  index: BigInt(i + 1),
  term: i < 30 ? 1n : i < 70 ? 2n : 5n,
  type: [0, 44, 99].includes(i) ? EntryType.CONFIGURATION : EntryType.DATA,
  payload: Buffer.alloc(1000, i),
}));
const entryBytes = 1024n;

const families = ['local', 'rocksdb', 'sqlite'];
let host: HostProcess;

beforeAll(async () => {
  host = await startHost(await makeHostPlace(Object.fromEntries(families.map((f) => [f, f]))));
  for (const member of families) {
    const { epoch } = await openReplica(host.client, member);
    const stream = new WriteStream(host.client, member, epoch);
    for (let i = 0; i < entries.length; i += 10) {
      stream.send(appendMessage(BigInt(i), entries.slice(i, i + 10)));
    }
    await stream.until(10n);
  }
});

afterAll(() => host.end('SIGTERM'));

function readBatch(
  member: string,
  given: { first: bigint; last: bigint; maxBytes: bigint },
): Promise<ReadResponse> {
  const request = { replica: replica(member), ...given };
  return called((answer) => host.client.readBatch(request, answer));
}

describe.each(families)('a log in %s', (member) => {
  test('is read in bounded batches, each of at least one entry', async () => {
    const count = async (maxBytes: bigint, first = 8n) => {
      const { canonical } = await readBatch(member, { first, last: 95n, maxBytes });
      return parseCanonicalRun(canonical, first).count;
    };
    expect(await count(1n)).toBe(1);
    expect(await count(25n * entryBytes + 7n)).toBe(25);
    expect(await count(0n)).toBe(88);
    expect(await count(2n ** 63n, 95n)).toBe(1);
    const beyond = readBatch(member, { first: 100n, last: 101n, maxBytes: 0n }).catch(codeOf);
    expect(await beyond).toBe('log.out-of-range');
    const empty = readBatch(member, { first: 5n, last: 4n, maxBytes: 0n }).catch(codeOf);
    expect(await empty).toBe('session.invalid-request');
  });

  test('tells its configurations and where its terms begin, without other entries', async () => {
    const range = { first: 20n, last: 100n };
    const call = host.client.readConfigurations({ replica: replica(member), ...range });
    const found: Buffer[] = [];
    const terms: (readonly [bigint, bigint])[] = [];
    for await (const part of call as AsyncIterable<ReadConfigurationsResponse>) {
      found.push(part.canonical);
      terms.push(...part.terms.map(({ term, first }) => [term, first] as const));
    }
    expect(terms).toEqual([
      [1n, 20n],
      [2n, 31n],
      [5n, 71n],
    ]);
    const canonical = Buffer.concat(found);
    expect(canonical.length).toBe(2 * Number(entryBytes));
    expect([16, 1040].map((at) => canonical.readBigInt64BE(at))).toEqual([45n, 100n]);
  });
});
