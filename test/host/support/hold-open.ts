/** Another process that keeps a file open, as a program does that takes no locks. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { onTestFinished } from 'vitest';

export interface Holder {
  readonly pid: number;
  end(): Promise<void>;
}

/** @param how `r+`: for reading and writing */
export async function holdOpen(path: string, how: 'r' | 'r+'): Promise<Holder> {
  const script = `exec 3${how === 'r' ? '<' : '<>'}"$1"; echo open; read _`;
  const child = spawn('sh', ['-c', script, 'sh', path], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  const end = async () => {
    child.stdin.end();
    await ended;
  };
  onTestFinished(end);
  await once(child.stdout, 'data');
  return { pid: child.pid ?? -1, end };
}
