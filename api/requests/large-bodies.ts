/** Parses and validates a body that may be large, without blocking other requests. */
import { Worker } from 'node:worker_threads';

import pLimit from 'p-limit';

import { fail } from '../../core/errors.ts';
import { limits } from '../limits.ts';
import { UnfitFields } from '../problems.ts';
import { readers } from './body-readers.ts';
import type { GivenInventory } from './read-inventory.ts';

type Readers = typeof readers;

/** Large bodies are parsed one at a time, because each needs many times its size in memory. */
const largeBodies = pLimit(1);

/** Parses and validates a request's inventory. @throws UnfitFields */
export async function readInventoryBody(bytes: Buffer): Promise<GivenInventory> {
  const reading = await readBy('readInventory', bytes);
  if (reading.ok) return reading.given;
  throw new UnfitFields(reading.errors);
}

/**
 * Whether a body is small enough to parse without a thread. A text with a YAML anchor may be large
 * once its aliases are expanded.
 */
function isSmall(body: string | Uint8Array): boolean {
  return body.length <= limits.bodyBytes && !(typeof body === 'string' && /&\S/.test(body));
}

/**
 * Calls a reader, in a thread if the body is large. The body is the reader's first argument.
 * @throws `request.invalid` if the thread runs out of memory
 */
export async function readBy<Name extends keyof Readers>(
  reader: Name,
  ...args: Parameters<Readers[Name]>
): Promise<ReturnType<Readers[Name]>> {
  const reading: unknown = isSmall(args[0])
    ? Reflect.apply(readers[reader], null, args)
    : await largeBodies(() => inThread({ reader, args }));
  return reading as ReturnType<Readers[Name]>;
}

function inThread(workerData: object): Promise<unknown> {
  const file = new URL('./reader-thread.js', import.meta.url);
  const resourceLimits = { maxOldGenerationSizeMb: limits.readerMebibytes };
  const thread = new Worker(file, { name: 'body', workerData, resourceLimits });
  return new Promise((resolve, reject) => {
    thread.once('message', resolve).once('error', (cause: NodeJS.ErrnoException) => {
      const reason = `reading it takes over ${limits.readerMebibytes} MiB of memory: write it as JSON, or split it`;
      const isTooLarge = cause.code === 'ERR_WORKER_OUT_OF_MEMORY';
      reject(isTooLarge ? fail('request.invalid', { reason }, { cause }) : cause);
    });
    thread.once('exit', () => reject(new Error('the thread that reads a body has ended')));
  });
}
