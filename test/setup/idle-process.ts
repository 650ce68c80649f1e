/** A process that does nothing, in place of a server whose entries in /proc the product reads. */
import { spawn, type SpawnOptionsWithoutStdio } from 'node:child_process';
import { once } from 'node:events';

import { onTestFinished } from 'vitest';

/**
 * Call it in a test. It waits for the process's first output, because Node's event "spawn" comes
 * while the kernel still loads the program, and /proc shows no environment and no arguments yet.
 * @returns the pid
 */
export async function idleProcess(
  options: Pick<SpawnOptionsWithoutStdio, 'cwd' | 'env'>,
  args: readonly string[] = [],
): Promise<number> {
  const child = spawn('/bin/sh', ['-c', 'echo; read end', ...args], options);
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  return child.pid ?? 0;
}
