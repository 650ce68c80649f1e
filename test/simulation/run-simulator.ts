/** Runs the simulator in a process of its own, because it replaces modules and clocks. */
import { execFile } from 'node:child_process';

import { lightNode } from '../setup/process-environment.ts';

export interface Simulated {
  readonly code: number;
  readonly output: string;
}

export function runSimulator(...args: readonly string[]): Promise<Simulated> {
  return new Promise((resolve) => {
    const command = [...lightNode, 'dist/test/simulation/main.js', ...args];
    execFile(process.execPath, command, { maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), output: stdout + stderr }),
    );
  });
}

interface Runs {
  readonly first: number;
  readonly count: number;
  /** The names of saved plans, for situations that too few seeds reach. */
  readonly also?: readonly string[] | undefined;
}

/** Runs so many seeds. Returns the failures, and the situations that no run has reached. */
export async function search(scenario: string, { first, count, also = [] }: Runs) {
  const range = ['--seed', String(first), '--seeds', String(count)];
  const plans = also.flatMap((name) => ['--also', `test/simulation/kept/${name}.json`]);
  const { code, output } = await runSimulator('--scenario', scenario, ...range, ...plans);
  const [failures, counts = ''] = output.split('runs that reached each');
  return { code, failures, unreached: counts.match(/^ +0 .*/gm) ?? [] };
}
