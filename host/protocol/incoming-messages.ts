/**
 * Iterates over a call's messages, and leaves the call open at the end. Node's own iterator
 * destroys the stream, and with it the response that is still to be sent.
 */
import type { Readable } from 'node:stream';

import pTimeout from 'p-timeout';

import { fail } from '../../core/errors.ts';

/**
 * The limit of messages, and of their bytes, that are read ahead. One message is always allowed.
 */
const mostWaiting = 64;
const mostWaitingBytes = 1024 * 1024;

/**
 * @param bytesOf the approximate size of a message
 * @param idleMs how long to wait for a message; null waits forever
 * @throws when the client has cancelled; `session.stream-idle`
 */
export async function* incoming<Message>(
  call: Readable & AsyncIterable<Message>,
  bytesOf: (message: Message) => number,
  idleMs: number | null = null,
): AsyncGenerator<Message, void> {
  const waiting: Message[] = [];
  let bytes = 0;
  let hasEnded = false;
  const failure = { error: null as Error | null };
  let wake: (() => void) | null = null;
  const woken = () => {
    wake?.();
    wake = null;
  };
  call.on('data', (message: Message) => {
    waiting.push(message);
    bytes += bytesOf(message);
    if (waiting.length >= mostWaiting || bytes >= mostWaitingBytes) call.pause();
    woken();
  });
  call.once('end', () => {
    hasEnded = true;
    woken();
  });
  call.once('cancelled', () => {
    failure.error = new Error('the client cancelled the call');
    woken();
  });
  for (;;) {
    const message = waiting.shift();
    if (message !== undefined) {
      bytes -= bytesOf(message);
      if (waiting.length === 0) call.resume();
      yield message;
    } else if (failure.error !== null) {
      throw failure.error;
    } else if (hasEnded) {
      return;
    } else {
      await inTime(new Promise<void>((resolve) => (wake = resolve)), idleMs);
    }
  }
}

/** @throws `session.stream-idle` when it takes longer than `idleMs` */
export async function inTime(awaited: Promise<unknown>, idleMs: number | null): Promise<void> {
  if (idleMs === null) {
    await awaited;
    return;
  }
  await pTimeout(awaited, {
    milliseconds: idleMs,
    fallback: () => {
      throw fail('session.stream-idle', { idleMs });
    },
  });
}
