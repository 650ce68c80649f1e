import fastify from 'fastify';
import { expect, onTestFinished, test } from 'vitest';

import { EventStreams } from '../../api/events/event-stream.ts';
import type { Seen } from '../../api/events/event-subject.ts';
import { sharedReading } from '../../api/events/shared-reading.ts';
import { serverSentEvents } from '../../client/http/server-sent-events.ts';

/** A server with one stream, of what `read` says. */
async function serve(read: () => Promise<Seen>, given: object = {}): Promise<string> {
  const streams = new EventStreams();
  const app = fastify();
  app.get('/', async (request, reply) => {
    const allowed = async () => true;
    await streams.serve(request, reply, { subject: 'one', read, allowed, by: 'one', ...given });
    return reply;
  });
  onTestFinished(async () => {
    streams.close();
    await app.close();
  });
  return app.listen({ host: '127.0.0.1', port: 0 });
}

async function* statesOf(url: string): AsyncGenerator {
  const { body } = await fetch(url);
  for await (const { data } of serverSentEvents(body ?? new ReadableStream())) {
    if (data !== '') yield JSON.parse(data);
  }
}

test('a second client gets the state at once, without another read', async () => {
  let reads = 0;
  // The second read never ends.
  const url = await serve(() => {
    reads += 1;
    return reads === 1 ? Promise.resolve({ state: 'first', ended: false }) : new Promise(() => {});
  });
  const one = statesOf(url);
  expect((await one.next()).value).toBe('first');
  const other = statesOf(url);
  expect((await other.next()).value).toBe('first');
  await one.return(undefined);
  await other.return(undefined);
});

test('a run that has ended is read again until a worker reports its outcome', async () => {
  const answers: Seen[] = [{ state: 'silent', ended: true, isSilent: true }];
  const url = await serve(async () => answers.pop() ?? { state: 'finalized', ended: true });
  const states: unknown[] = [];
  for await (const state of statesOf(url)) states.push(state);
  expect(states).toEqual(['silent', 'finalized']);
});

test('a reading is shared while it runs and while it is fresh, and not afterwards', async () => {
  let reads = 0;
  const read = async () => (reads += 1);
  const stale = sharedReading(read, 0);
  expect(await Promise.all([stale(), stale()])).toEqual([1, 1]);
  expect(await stale()).toBe(2);
  const fresh = sharedReading(read, Infinity);
  expect([await fresh(), await fresh()]).toEqual([3, 3]);
  expect([await fresh(0), await fresh()]).toEqual([4, 4]);
});

test('a client that takes readings learns of a read that fails, and of one that finds no change', async () => {
  let reads = 0;
  const read = async (): Promise<Seen> => {
    reads += 1;
    if (reads === 2) throw new Error('Temporal is down');
    return { state: 'same', ended: false };
  };
  const events = statesOf(await serve(read, { explain: String }));
  for (const expected of ['same', { problem: 'Error: Temporal is down' }, { problem: null }])
    expect((await events.next()).value).toEqual(expected);
  await events.return(undefined);
});
