/**
 * Follows a page as its reader does: one Bash session runs the page's blocks in order, and ends at
 * the first command that fails.
 *
 * Only ports are changed, so that other tests can run at the same time: 8100 to 8119 become free
 * ports, and `quorumshift dev` gets free ones too. Pages get their directories from `mktemp`.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFailed, onTestFinished } from 'vitest';

import { freePorts } from '../setup/free-ports.ts';
import { proxyEnvironment, registryEnvironment } from '../setup/process-environment.ts';
import { shellBlocks, type ShellBlock } from './page-blocks.ts';

const firstPagePort = 8100;
const pagePorts = /\b81[01]\d\b/g;
const pagePortCount = 20;
/** Temporal, its UI, and the API. */
const devPortCount = 3;

const endOfScript = '--- the script has ended ---\n';
const shownCharacters = 6000;

export class Reader {
  readonly #blocks: ShellBlock[];
  /** Holds the scripts, and `tmp`, which is the session's TMPDIR. */
  readonly #root: string;
  readonly #firstPort: number;
  readonly #bash: ChildProcessWithoutNullStreams;
  readonly #exited: Promise<unknown>;
  #stdout = '';
  #transcript = '';

  /** Call it in a test: whatever the session has started ends with that test. */
  static async open(path: string): Promise<Reader> {
    const blocks = shellBlocks(await readFile(path, 'utf8'));
    const root = await mkdtemp(join(tmpdir(), 'qs-docs-'));
    await mkdir(join(root, 'tmp'));
    const reader = new Reader(blocks, root, await freePorts(pagePortCount + devPortCount));
    onTestFinished(() => reader.#abort());
    onTestFailed(() => console.error(reader.#transcript));
    return reader;
  }

  private constructor(blocks: ShellBlock[], root: string, firstPort: number) {
    this.#blocks = blocks;
    this.#root = root;
    this.#firstPort = firstPort;
    const installs = blocks.some(({ script }) => script.includes('npm install'));
    const env = {
      ...(installs ? registryEnvironment() : proxyEnvironment()),
      TMPDIR: join(root, 'tmp'),
      TEMPORAL_ADDRESS: `127.0.0.1:${firstPort + pagePortCount}`,
    };
    this.#bash = spawn('bash', ['-eu', '-o', 'pipefail', '-O', 'expand_aliases'], { env });
    this.#exited = once(this.#bash, 'exit');
    this.#bash.stdout.setEncoding('utf8').on('data', (text: string) => (this.#stdout += text));
    for (const stream of [this.#bash.stdout, this.#bash.stderr.setEncoding('utf8')]) {
      stream.on('data', (text: string) => this.#note(text));
    }
  }

  /** Runs the blocks up to the end of this section. @returns what that section has printed */
  async follow(section: string): Promise<string> {
    const last = this.#blocks.findLastIndex((block) => block.section === section);
    if (last === -1) throw new Error(`no commands are left under the heading "${section}"`);
    let printed = '';
    for (const block of this.#blocks.splice(0, last + 1)) {
      const stdout = await this.run(block.script);
      if (block.section === section) printed += stdout;
    }
    return printed;
  }

  /** Runs commands in the session, where the page's variables are set. @returns their stdout */
  async run(script: string): Promise<string> {
    const file = join(this.#root, 'script.sh');
    await writeFile(file, this.#withFreePorts(script));
    this.#stdout = '';
    this.#note(`\n$ ${script}\n`);
    this.#bash.stdin.write(`source ${file} < /dev/null; printf %s '${endOfScript}'\n`);
    while (!this.#stdout.endsWith(endOfScript)) {
      const printed = once(this.#bash.stdout, 'data').then(() => true);
      const isAlive = await Promise.race([printed, this.#exited.then(() => false)]);
      if (isAlive) continue;
      await this.#noteLogs();
      throw new Error(`a command exited with ${this.#bash.exitCode} in:\n${script}`);
    }
    return this.#stdout.slice(0, -endOfScript.length);
  }

  /** Runs the rest of the page, which must leave no process and no file behind. */
  async finish(): Promise<void> {
    for (const { script } of this.#blocks.splice(0)) await this.run(script);
    this.#bash.stdin.end();
    await this.#exited;
    await expect.poll(() => this.#processes()).toEqual([]);
    const left = await readdir(join(this.#root, 'tmp'));
    expect(left.filter((name) => name.startsWith('tmp.'))).toEqual([]);
  }

  #withFreePorts(script: string): string {
    const dev = this.#firstPort + pagePortCount;
    const devPorts = `--port ${dev} --ui-port ${dev + 1} --api-port ${dev + 2}`;
    return script
      .replaceAll(pagePorts, (port) => String(this.#firstPort + Number(port) - firstPagePort))
      .replaceAll('quorumshift dev ', `quorumshift dev ${devPorts} `);
  }

  #note(text: string): void {
    this.#transcript = (this.#transcript + text).slice(-shownCharacters);
  }

  /** A process in the background says only in its log why it has failed. */
  async #noteLogs(): Promise<void> {
    for (const name of await readdir(this.#root, { recursive: true })) {
      if (!/\/(dev|agent\w*|cluster)\.log$/.test(name)) continue;
      const text = await readFile(join(this.#root, name), 'utf8');
      this.#transcript += `\n${name}:\n${text.slice(-shownCharacters / 3)}`;
    }
  }

  /** Every descendant of the session inherits its TMPDIR, even one that a hook has detached. */
  async #processes(): Promise<number[]> {
    const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
    const environments = await Promise.all(
      pids.map((pid) => readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '')),
    );
    const variable = `TMPDIR=${join(this.#root, 'tmp')}`;
    return pids.filter((_pid, i) => environments[i]?.split('\0').includes(variable)).map(Number);
  }

  /** Repeats, because a supervisor may restart a process before it is killed itself. */
  async #abort(): Promise<void> {
    for (let pids = await this.#processes(); pids.length > 0; pids = await this.#processes()) {
      for (const pid of pids) killIfRunning(pid);
    }
    await rm(this.#root, { recursive: true, force: true, maxRetries: 5 });
  }
}

function killIfRunning(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ESRCH')) throw error;
  }
}
