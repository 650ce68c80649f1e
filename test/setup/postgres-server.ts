/** A PostgreSQL server of a test's own, on the loopback interface, from Debian's package. */
import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { chown, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { eventually } from '../e2e/support/eventually.ts';
import { freePort } from './free-ports.ts';
import { makeMemoryDirectory } from './memory-directory.ts';

const versions = '/usr/lib/postgresql';

/** The directory of its programs; null if it is not installed. */
export function findPostgres(): string | null {
  const found = existsSync(versions)
    ? readdirSync(versions).map((name) => join(versions, name, 'bin'))
    : [];
  return found.findLast((bin) => existsSync(join(bin, 'postgres'))) ?? null;
}

/** PostgreSQL refuses to run as root. */
function account(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const id = (flag: string) => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
  return { uid: id('-u'), gid: id('-g') };
}

export class PostgresServer {
  /** Its only user, who needs no password. */
  readonly user = 'quorumshift';
  readonly port: number;
  readonly #directory: string;
  #process: ChildProcess | null = null;

  private constructor(directory: string, port: number) {
    this.#directory = directory;
    this.port = port;
  }

  static async start(): Promise<PostgresServer> {
    const directory = await makeMemoryDirectory('quorumshift-postgres-');
    const server = new PostgresServer(directory, await freePort());
    const owner = account();
    if (owner !== undefined) await chown(directory, owner.uid, owner.gid);
    await server.#run(
      'initdb',
      '--auth=trust',
      '--encoding=UTF8',
      '--no-locale',
      '--no-sync',
      '-U',
      server.user,
      directory,
    );
    await server.restart();
    return server;
  }

  /** Returns its URL. */
  async createDatabase(name: string): Promise<string> {
    await this.#run('createdb', ...this.#address, name);
    return `postgres://${this.user}@127.0.0.1:${this.port}/${name}`;
  }

  /** Its data directory. Changed settings apply after {@link kill} and {@link restart}. */
  get directory(): string {
    return this.#directory;
  }

  /** After {@link kill}, on the same port. Resolves when it has recovered. */
  async restart(): Promise<void> {
    const settings = ['-D', this.#directory, '-h', '127.0.0.1', '-p', `${this.port}`, '-k', ''];
    await eventually('PostgreSQL accepts connections', async () => {
      // It refuses to start while a process of the killed server is left.
      if (!this.#isRunning) {
        this.#process = spawn(program('postgres'), settings, {
          ...account(),
          cwd: '/',
          stdio: 'ignore',
        });
      }
      return this.#run('pg_isready', ...this.#address).then(Boolean, () => false);
    });
  }

  /** kill -9 of all its processes. */
  async kill(): Promise<void> {
    const server = this.#process;
    if (server === null || !this.#isRunning) return;
    server.kill('SIGSTOP');
    const children = readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8');
    for (const pid of children.split(' ').filter(Boolean)) process.kill(Number(pid), 'SIGKILL');
    server.kill('SIGKILL');
    await once(server, 'exit');
  }

  async close(): Promise<void> {
    // Unlike a kill, this frees its shared memory.
    if (this.#isRunning && this.#process?.kill('SIGQUIT')) await once(this.#process, 'exit');
    await rm(this.#directory, { recursive: true, force: true });
  }

  get #isRunning(): boolean {
    return this.#process?.exitCode === null && this.#process.signalCode === null;
  }

  get #address(): string[] {
    return ['-h', '127.0.0.1', '-p', `${this.port}`, '-U', this.user];
  }

  #run(name: string, ...args: readonly string[]): Promise<unknown> {
    return promisify(execFile)(program(name), args, { ...account(), cwd: '/' });
  }
}

function program(name: string): string {
  return join(process.env['QUORUMSHIFT_TEST_POSTGRES'] ?? '', name);
}
