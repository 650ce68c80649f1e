/** Allows one installation of a program at a time on a machine. Others wait, and use its result. */
import { mkdir } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import type { Log } from '../../core/log.ts';
import type { PathLock } from '../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

const lookMs = 500;

/** Time between two lines of progress. */
const progressMs = 5_000;

/**
 * Waits until no other process is installing into this directory. A process's exit releases the
 * lock. Returns null if the directory cannot be locked, as on NFS, because concurrent installations
 * do no harm.
 */
export async function installationTurn(directory: string, log: Log): Promise<PathLock | null> {
  await mkdir(directory, { recursive: true });
  const start = performance.now();
  for (let nextLineMs = 0; ; await delay(lookMs)) {
    const taken = await nodeFileLayer.lock(directory, 'exclusive').catch(() => null);
    if (taken === null || 'release' in taken) return taken;
    const waitedMs = performance.now() - start;
    if (waitedMs < nextLineMs) continue;
    nextLineMs = waitedMs + progressMs;
    const seconds = Math.round(waitedMs / 1000);
    log(`waiting for the installation by ${taken.holder} … ${seconds} s`);
  }
}
