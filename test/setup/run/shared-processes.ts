/**
 * Lets short test files run one after another in the same process, which then loads vitest and the
 * product only once. It acts only with `--no-isolate`, which `npm test` passes for the quick suite
 * and the gate. `--all` gives every file its own process, so no file comes to rely on another.
 */
import { readFileSync } from 'node:fs';

import {
  ForksPoolWorker,
  type PoolRunnerInitializer,
  type PoolTask,
  type WorkerRequest,
} from 'vitest/node';

import { filesOf, sourceOf } from '../suites.ts';

const quickFiles = new Set(filesOf('quick'));

/** These take long, or run a storage host, Temporal's runtime or a virtual clock in the process. */
const ownFolders = /^(decisions|e2e|host|simulation)\//;

/** Signs that a file changes its process. */
const changesProcess = [
  /process\.(env\[.*\] (\?\?)?= |chdir|umask|set[egu]|once?\()/,
  /\bvi\.|Runtime|missing\(|simulation\/|node:module/,
];

/** @param compiled the path of a test file */
export function mayShareProcess(compiled: string): boolean {
  const source = sourceOf(compiled);
  if (!quickFiles.has(source) || ownFolders.test(source)) return false;
  const text = readFileSync(compiled, 'utf8');
  return !changesProcess.some((sign) => sign.test(text));
}

function mayShare({ files }: PoolTask['context']): boolean {
  return files.every(({ filepath }) => mayShareProcess(filepath));
}

class SharingWorker extends ForksPoolWorker {
  override readonly name = 'sharing-forks';
  #mayShare = true;

  override send(message: WorkerRequest): void {
    if (message.type === 'run') this.#mayShare = mayShare(message.context);
    super.send(message);
  }

  canReuse({ context }: PoolTask): boolean {
    return this.#mayShare && mayShare(context);
  }
}

export const sharingForks: PoolRunnerInitializer = {
  name: 'sharing-forks',
  createPoolWorker: (options) => new SharingWorker(options),
};
