import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { framed, MessageFrames } from '../../../host/protocol/message-frames.ts';

const mostBytes = 100;

function received(chunks: readonly Buffer[], looksAfterEach: boolean): Buffer[] {
  const frames = new MessageFrames(mostBytes);
  const messages: Buffer[] = [];
  const take = () => {
    for (let next = frames.next(); next !== null; next = frames.next()) messages.push(next);
  };
  for (const chunk of chunks) {
    frames.push(chunk);
    if (looksAfterEach) take();
  }
  take();
  return messages;
}

test('messages are the same, wherever the stream is cut', () => {
  const message = fc.uint8Array({ maxLength: mostBytes });
  const cuts = fc.array(fc.nat(600));
  fc.assert(
    fc.property(fc.array(message), cuts, fc.boolean(), (sent, places, looksAfterEach) => {
      const stream = Buffer.concat(sent.map(framed));
      const ends = [...places.toSorted((a, b) => a - b), stream.length];
      const chunks = ends.map((end, i) => stream.subarray(ends[i - 1] ?? 0, end));
      expect(received(chunks, looksAfterEach)).toEqual(sent.map((bytes) => Buffer.from(bytes)));
    }),
  );
});

test('one that is too large is refused by its length alone', () => {
  const frames = new MessageFrames(mostBytes);
  frames.push(framed(Buffer.alloc(mostBytes + 1)).subarray(0, 4));
  expect(() => frames.next()).toThrow('has 101 bytes, and the limit is 100');
});
