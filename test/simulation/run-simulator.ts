/** Runs the simulator in a process of its own, because it replaces modules and clocks. */
import { execFile } from 'node:child_process';

export interface Simulated {
  readonly code: number;
  readonly output: string;
}

export function runSimulator(...args: readonly string[]): Promise<Simulated> {
  return new Promise((resolve) => {
    const command = ['dist/test/simulation/main.js', ...args];
    execFile(process.execPath, command, { maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), output: stdout + stderr }),
    );
  });
}
