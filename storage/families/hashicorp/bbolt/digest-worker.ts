/** The thread of digest-thread.ts. */
import { on } from 'node:events';
import { fstatSync, readSync } from 'node:fs';
import { parentPort, workerData, type MessagePort } from 'node:worker_threads';

import { QuorumshiftError } from '../../../../core/errors.ts';
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { BoltFile } from './bolt-file.ts';
import { digestSide, sideOf } from './proof-side.ts';

export interface DigestJob {
  readonly descriptor: number;
  /** For messages. */
  readonly path: string;
}

export type DigestMessage =
  | { readonly read: number }
  | DatabaseDigest
  | Pick<QuorumshiftError, 'code' | 'details'>;

/** It reads this many groups of leaves ahead of its pace, because the other thread is busy. */
const groupsAhead = 4;

const port = parentPort as MessagePort;
const send = (message: DigestMessage): void => port.postMessage(message);
const answers = on(port, 'message');
let groups = 0;

const pace: Pace = async (read) => {
  send({ read });
  if ((groups += 1) > groupsAhead) await answers.next();
};

const { descriptor, path } = workerData as DigestJob;
const notOwn = (): Promise<never> => Promise.reject(new Error('the thread only reads the file'));
const handle: FileHandle = {
  read: async (...range) => readSync(descriptor, ...range),
  size: async () => fstatSync(descriptor).size,
  write: notOwn,
  truncate: notOwn,
  sync: notOwn,
  close: notOwn,
};

try {
  const file = await BoltFile.of(handle, path);
  send(await digestSide(await sideOf(file, true), pace));
} catch (error) {
  if (!(error instanceof QuorumshiftError)) throw Object.assign(error as Error, { path });
  send({ code: error.code, details: error.details });
}
