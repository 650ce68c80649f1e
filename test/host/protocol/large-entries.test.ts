import { randomBytes } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';

import { credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';

import { StorageHostClient, type ReadResponse } from '../../../host/proto/gen/storage_host.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace, type HostProcess } from '../support/host-process.ts';
import { appendMessage, called, openReplica, replica } from '../support/host-session.ts';
import { started } from '../support/hosts-of-a-test.ts';
import { framedRequest, RawWriteConnection } from '../support/write-connection.ts';

const entry = { index: 1n, term: 1n, type: 2, payload: randomBytes(60 * 1024 * 1024) };

/** By how many times the entry's size the host's resident memory rises during the work. */
async function copiesDuring({ child }: HostProcess, work: () => Promise<void>): Promise<number> {
  const peakBytes = async () => {
    const status = await readFile(`/proc/${child.pid}/status`, 'utf8');
    return Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1]) * 1024;
  };
  // Sets the peak back to what is resident now (proc(5)).
  await writeFile(`/proc/${child.pid}/clear_refs`, '5');
  const before = await peakBytes();
  await work();
  return ((await peakBytes()) - before) / entry.payload.length;
}

test.each(['local', 'rocksdb', 'sqlite'])(
  'an entry of 60 MiB is appended to %s and read back, without a copy in each layer',
  async (family) => {
    const place = await makeHostPlace({ n1: family });
    onTestFinished(() => rm(place.directory, { recursive: true }));
    const writing = await started(place);
    const { epoch } = await openReplica(writing.client, 'n1');
    const append = await copiesDuring(writing, async () => {
      const connection = new RawWriteConnection(place.socket);
      // A start reads the last entry, which shall not count for the read below.
      const mutation = appendMessage(0n, [entry, ...entriesOf(2n, 2n)]);
      await connection.send('QSW1');
      await connection.send(framedRequest({ member: 'n1', epoch, sequence: 1n, mutation }));
      await connection.until(1);
      connection.socket.end();
    });
    await writing.end('SIGTERM');

    const read = await copiesDuring(await started(place), async () => {
      const client = new StorageHostClient(`unix:${place.socket}`, credentials.createInsecure(), {
        'grpc.max_receive_message_length': -1,
      });
      const request = { replica: replica('n1'), first: 1n, last: 1n, maxBytes: 0n };
      const found = await called<ReadResponse>((done) => client.readBatch(request, done));
      client.close();
      expect(found.first).toBe(1n);
      expect(found.canonical.equals(batchOf([entry]).bytes)).toBe(true);
    });
    // Twice each, and for a read what a database has left to the collector.
    expect(append).toBeLessThan(3);
    expect(read).toBeLessThan(3.8);
  },
);
