/** Allows only one `dev` per state directory. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

/** A clean shutdown can take 7 s. The agent and the server are killed after 25 s in total. */
const endsWithinMs = 30_000;
const pollMs = 200;

export interface HeldStateDir {
  /**
   * Announces that this process is exiting, so that the next `dev` waits for it instead of being
   * refused.
   */
  ending(): Promise<void>;
  release(): Promise<void>;
}

/**
 * Keeps a second `dev` off the state directory, until released or until this process ends.
 * @throws `dev.running`, naming the other process
 */
export async function holdStateDir(stateDir: string, log: Log): Promise<HeldStateDir> {
  const file = join(stateDir, 'dev.lock');
  await mkdir(stateDir, { recursive: true });
  await writeFile(file, '', { flag: 'a' });
  const untilMs = performance.now() + endsWithinMs;
  for (let looks = 0; ; looks += 1) {
    const lock = await nodeFileLayer.lock(file, 'exclusive');
    if (!('holder' in lock)) {
      await writeFile(file, '');
      return { ending: () => writeFile(file, 'ending'), release: () => lock.release() };
    }
    const { holder } = lock;
    const isEnding = (await readFile(file, 'utf8')) === 'ending';
    if (!isEnding || performance.now() > untilMs) throw fail('dev.running', { stateDir, holder });
    if (looks === 0) log(`waiting for the previous dev to exit: ${holder}`);
    await delay(pollMs);
  }
}
