import { describe, expect, test } from 'vitest';

import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace } from '../support/host-process.ts';
import { appendMessage, openReplica, stateOf } from '../support/host-session.ts';
import { started } from '../support/hosts-of-a-test.ts';
import { framed, framedRequest, RawWriteConnection } from '../support/write-connection.ts';

async function session() {
  const place = await makeHostPlace({ n1: 'local' });
  const { client } = await started(place);
  const { epoch } = await openReplica(client, 'n1');
  const append = (sequence: bigint, index: bigint, last = index) =>
    framedRequest({
      member: 'n1',
      epoch,
      sequence,
      mutation: appendMessage(index - 1n, entriesOf(index, last)),
    });
  return { place, client, epoch, append, connection: new RawWriteConnection(place.socket) };
}

describe('a write connection', () => {
  test('answers each request in its order, however its bytes come', async () => {
    const { client, append, connection } = await session();
    const bytes = Buffer.concat([Buffer.from('QSW1'), append(1n, 1n), append(2n, 2n, 9n)]);
    for (let i = 0; i < bytes.length; i += 7) await connection.send(bytes.subarray(i, i + 7));
    await connection.send(Buffer.concat([append(3n, 10n), append(7n, 11n)]));
    await connection.until(4);
    expect(connection.answers.map(({ sequence }) => sequence)).toEqual([1n, 2n, 3n, 7n]);
    expect((await stateOf(client, 'n1')).lastIndex).toBe(11n);
    connection.socket.end();
  });

  test('a refused request: its failure is the last answer, and nothing after it is applied [LOG-4]', async () => {
    const { client, append, connection } = await session();
    const all = [append(1n, 1n), append(2n, 5n), append(3n, 2n)];
    await connection.send(Buffer.concat([Buffer.from('QSW1'), ...all]));
    await connection.ended;
    const [first, last, ...more] = connection.answers;
    expect([first?.sequence, first?.failure, more]).toEqual([1n, undefined, []]);
    expect(last?.failure).toMatchObject({ status: 9, code: 'log.gap', retryable: false });
    expect(last?.failure?.message).toContain('(');
    expect((await stateOf(client, 'n1')).lastIndex).toBe(1n);
  });

  test('a message that is too large, or is none: refused by name', async () => {
    const { place } = await session();
    const tooLarge = Buffer.from([0xff, 0xff, 0xff, 0xff]);
    const none = framed(Buffer.from([0x0a, 0xff]));
    for (const [bytes, reason] of [
      [tooLarge, 'the limit is'],
      [none, 'cannot be read'],
    ] as const) {
      const connection = new RawWriteConnection(place.socket);
      await connection.send(Buffer.concat([Buffer.from('QSW1'), bytes]));
      await connection.ended;
      const failure = { status: 3, code: 'session.invalid-request' };
      expect(connection.answers).toMatchObject([{ sequence: 0n, failure }]);
      expect(connection.answers[0]?.failure?.message).toContain(reason);
    }
  });

  test('a connection that sends nothing, and one that speaks neither protocol: the host ends in time', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    const host = await started(place);
    const silent = new RawWriteConnection(place.socket);
    const other = new RawWriteConnection(place.socket);
    other.socket.on('error', () => {});
    await other.send('GET / HTTP/1.1\r\n\r\n');
    await silent.send('QS');
    await openReplica(host.client, 'n1');
    await host.end('SIGTERM');
    expect(host.child.exitCode).toBe(0);
  });

  test('a new session fences the connection of the one before [CUT-3]', async () => {
    const { client, append, connection } = await session();
    await connection.send(Buffer.concat([Buffer.from('QSW1'), append(1n, 1n)]));
    await connection.until(1);
    await openReplica(client, 'n1');
    await connection.send(append(2n, 2n));
    await connection.ended;
    expect(connection.answers[1]?.failure).toMatchObject({ status: 10, code: 'session.fenced' });
  });
});
