/** A computer of a test's private network: a set of namespaces in which commands run. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

export interface Ran {
  readonly code: number;
  /** Both streams. */
  readonly text: string;
}

export abstract class Computer {
  /** The command line that runs `argv` on this computer, as root. */
  abstract command(...argv: string[]): [string, ...string[]];

  async attempt(script: string, input = ''): Promise<Ran> {
    const [program, ...args] = this.command(
      'bash',
      '--norc',
      '-euo',
      'pipefail',
      '-c',
      `exec 2>&1\n${script}`,
    );
    const running = promisify(execFile)(program, args, { maxBuffer: 2 ** 26 });
    running.child.stdin?.on('error', () => {}).end(input);
    return running.then(
      ({ stdout }) => ({ code: 0, text: stdout }),
      (error: { code: number | null; stdout: string; stderr: string }) => {
        return { code: error.code ?? 1, text: error.stdout + error.stderr };
      },
    );
  }

  /** @returns the script's output @throws Error unless it succeeds */
  async run(script: string, input = ''): Promise<string> {
    const { code, text } = await this.attempt(script, input);
    if (code !== 0) throw new Error(`${script}\nended with code ${code}:\n${text}`);
    return text.trim();
  }

  async write(path: string, text: string): Promise<void> {
    await this.run(`mkdir -p "$(dirname '${path}')"; cat >'${path}'`, text);
  }
}

/** A process that keeps new namespaces alive, and ends with the test's process at the latest. */
export async function holdNamespaces(...kinds: string[]): Promise<ChildProcess> {
  const holder = spawn('unshare', [...kinds, 'sh', '-c', 'ip link set lo up; echo; exec cat']);
  await once(holder.stdout, 'data');
  return holder;
}
