import { credentials, type ServiceError } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';

import type { Mutation } from '../../../host/proto/gen/storage_host.ts';
import { StorageHostAdminClient } from '../../../host/proto/gen/storage_host_admin.ts';
import { makeHostPlace } from '../support/host-process.ts';
import {
  called,
  codeOf,
  openReplica,
  replica,
  stateOf,
  WriteStream,
} from '../support/host-session.ts';
import { started } from '../support/hosts-of-a-test.ts';

/** So long that an answer names a part; the part ends within an emoji or between two. */
const texts = {
  'emoji, cut in the middle of one': '😀'.repeat(2000),
  'the same, one character later': `x${'😀'.repeat(2000)}`,
  'three bytes for each character': '漢'.repeat(2000),
  'control characters': '\0\r\n'.repeat(1000),
  'what looks encoded': '%zz%'.repeat(1000),
};

describe('a request with a text that the answer repeats is refused, and the host serves on', () => {
  test.each(Object.entries(texts))('%s', async (_what, text) => {
    const place = await makeHostPlace({ n1: 'local' });
    const host = await started(place);
    const admin = new StorageHostAdminClient(
      `unix:${place.adminSocket}`,
      credentials.createInsecure(),
    );
    const { epoch } = await openReplica(host.client, 'n1');
    const metadata = { setAuxiliary: new Map([[text, Buffer.alloc(1)]]), removeAuxiliary: [text] };
    const mutation: Mutation = { truncate: undefined, entries: undefined, metadata };

    const request = { replica: replica('n1'), epoch, sequence: 1n, mutation };
    const one = called((answer) => host.client.writeOne(request, answer));
    expect(codeOf(await one.catch((error: unknown) => error))).toBe('session.invalid-request');

    const stream = new WriteStream(host.client, 'n1', epoch);
    stream.send(mutation);
    expect(codeOf(await stream.ended)).toBe('session.invalid-request');

    const call = admin.mirror({
      replica: text,
      uri: '',
      uris: undefined,
      bytesPerSecond: 0n,
      caller: undefined,
    });
    call.resume();
    const error = await new Promise<ServiceError>((resolve) => call.once('error', resolve));
    expect(codeOf(error)).toBe('usage.invalid');

    admin.close();
    expect((await stateOf(host.client, 'n1')).lastIndex).toBe(0n);
  });
});
