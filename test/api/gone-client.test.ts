import { once } from 'node:events';
import { get } from 'node:http';

import fastify from 'fastify';
import { expect, test } from 'vitest';

import { EventStreams } from '../../api/events/event-stream.ts';

test('a client that goes before its first state leaves no stream behind', async () => {
  const streams = new EventStreams();
  const app = fastify();
  let served: Promise<void> = Promise.resolve();
  let reach = () => {};
  const reached = new Promise<void>((resolve) => (reach = resolve));
  app.get('/', async (request, reply) => {
    served = streams.serve(request, reply, {
      subject: 'one',
      read: async () => {
        asked.destroy();
        await once(reply.raw, 'close');
        return { state: {}, ended: false };
      },
      allowed: async () => true,
      by: 'one',
    });
    reach();
    await served;
    return reply;
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const asked = get(url).on('error', () => {});
  try {
    await reached;
    await served;
    expect(streams.size).toBe(0);
  } finally {
    await app.close();
  }
});
