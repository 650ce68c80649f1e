/** A process of integrations/braft/test/counters.cc, on a machine without a storage host. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';

import { runCli } from '../../cli/run-cli.ts';

/** Initializes a state directory there. @returns the parameters of the plug-in's URI */
export async function prepareMachine(directory: string): Promise<string> {
  const [config, socket] = [`${directory}/host.json`, `${directory}/host.sock`];
  await mkdir(directory, { recursive: true });
  await writeFile(
    config,
    JSON.stringify({ stateDir: `${directory}/state`, socket, roots: [directory] }),
  );
  const { code, stderr } = await runCli(['host', '--init', '--config', config]);
  if (code !== 0) throw new Error(stderr);
  return `socket=${socket}`;
}

export class Counters {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #answers: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  #log = '';

  /** @param parameters empty for plain braft */
  constructor(program: string, data: string, parameters: string) {
    this.#child = spawn(program, [
      `--data=${data}`,
      `--parameters=${parameters}`,
      '--minloglevel=3',
    ]);
    this.#closed = once(this.#child, 'close');
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => (this.#log += text));
    this.#answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** @throws Error with its log if it exits instead */
  async ask(command: string): Promise<number> {
    this.#child.stdin.write(`${command}\n`);
    const answer = await this.#answers.next();
    if (answer.done !== true) return Number(answer.value);
    await this.#closed;
    throw new Error(`"${command}" failed: ${this.#log}`);
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
