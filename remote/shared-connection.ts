/**
 * One SSH connection for all scripts on a machine, because firewalls limit new connections.
 *
 * Its master is our child, and runs `cat`, so it ends with this process however that ends.
 * `ControlPersist` would outlive it, and would hide why a jump host has failed.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';

import type { Log } from '../core/log.ts';
import { sharesItself, startAsRoot, type RootShell } from './root-shell.ts';

export class SharedConnection {
  readonly #destination: string;
  readonly #say: Log;
  #open: { readonly master: RootShell; readonly directory: string } | null = null;
  #hasEnded = false;
  #isPossible = true;

  constructor(destination: string, say: Log) {
    this.#destination = destination;
    this.#say = say;
  }

  /**
   * Logs in unless it is connected.
   * @returns its socket, or the login that has failed; neither if `ssh` must connect by itself
   */
  async use(): Promise<{ readonly socket?: string; readonly failed?: RootShell }> {
    if (this.#open !== null && !this.#hasEnded) return { socket: socketIn(this.#open.directory) };
    await this.discard();
    if (!this.#isPossible || (await sharesItself(this.#destination))) return {};
    // A socket's path has at most 107 bytes, to which `ssh` adds 17, and in which it expands `%`.
    const parent = /^[\w./-]{1,60}$/.test(tmpdir()) ? tmpdir() : '/tmp';
    const directory = await mkdtemp(join(parent, 'quorumshift-ssh-')).catch(() => null);
    if (directory === null) return {};
    const socket = socketIn(directory);
    const options = { say: this.#say, socket, isMaster: true };
    const master = startAsRoot(this.#destination, '', async () => '', options);
    [this.#open, this.#hasEnded] = [{ master, directory }, false];
    void master.problem.then(() => (this.#hasEnded ||= this.#open?.master === master));
    const problem = await Promise.race([master.loggedIn, master.problem]);
    if (problem === undefined) return { socket };
    await this.discard();
    this.#isPossible = problem !== null && !problem.includes(directory);
    if (!this.#isPossible) return {};
    return { failed: { ...master, input: new PassThrough().resume(), output: Readable.from([]) } };
  }

  async discard(): Promise<void> {
    const open = this.#open;
    this.#open = null;
    if (open === null) return;
    open.master.kill();
    await rm(open.directory, { recursive: true, force: true });
  }
}

const socketIn = (directory: string): string => join(directory, 's');
