/**
 * One real node of examples/hashicorp-raft on its own storage host, and a client that
 * keeps writing. It is the only voter, so no peer can repair what its storage loses.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { expect, onTestFinished } from 'vitest';

import type { ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import { go } from '../../integrations/go/go-module.ts';
import { freePorts } from '../../setup/free-ports.ts';
import {
  makeHostPlace,
  startHost,
  type HostPlace,
  type HostProcess,
} from '../support/host-process.ts';
import { Operator } from '../support/hosts-of-a-test.ts';

const program = resolve('dist/single-voter');
const writeEveryMs = 10;
const writesPerSnapshot = 50;

export async function buildService(): Promise<void> {
  const args = ['build', '-buildvcs=false', '-o', program, '.'];
  expect(await go('examples/hashicorp-raft', args)).toMatchObject({ code: 0 });
}

export class SingleVoter {
  readonly place: HostPlace;
  /** The service creates it at each start. At first, it also holds the Raft state. */
  dataDirectory: string;
  takesSnapshots = false;
  writesNonstop = false;
  readonly #port: number;
  readonly #acknowledged: string[] = [];
  readonly #stopping = new AbortController();
  #host: HostProcess | null = null;
  #node: ChildProcess | null = null;
  #log = '';

  private constructor(place: HostPlace, port: number) {
    this.place = place;
    this.dataDirectory = `${place.directory}/n1`;
    this.#port = port;
  }

  /** Starts the storage host, the node and a writer. They end with the test. */
  static async start(scheme: string): Promise<SingleVoter> {
    const service = new SingleVoter(await makeHostPlace({ n1: scheme }), await freePorts(2));
    const writing = service.#keepWriting();
    onTestFinished(async () => {
      service.#stopping.abort();
      await Promise.all([service.kill(), writing]);
      await rm(service.place.directory, { recursive: true });
    });
    await service.restart();
    return service;
  }

  /** Kills the storage host and the node at the same moment. */
  async kill(): Promise<void> {
    const node = this.#node;
    const ended = node?.exitCode === null && node.kill('SIGKILL') ? once(node, 'exit') : null;
    this.#node = null;
    await Promise.all([this.#host?.end('SIGKILL'), ended]);
  }

  async restartHost(): Promise<void> {
    await this.#host?.end('SIGKILL');
    this.#host = await startHost(this.place);
  }

  /** Kills and starts both, and waits until the node has voted for itself and takes writes. */
  async restart(): Promise<void> {
    await this.kill();
    await this.restartHost();
    await mkdir(this.dataDirectory, { recursive: true });
    const address = `127.0.0.1:${this.#port}`;
    const args = [
      '-id=n1',
      `-address=${address}`,
      `-bootstrap=n1=${address}`,
      `-socket=${this.place.socket}`,
    ];
    args.push('-trailing-logs=20', '-election-timeout=100ms');
    this.#node = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#node.stderr?.on(
      'data',
      (text: Buffer) => (this.#log = `${this.#log}${text.toString()}`.slice(-4000)),
    );
    await this.wrote();
  }

  /** Waits for this many further writes. */
  async wrote(count = 5): Promise<void> {
    const wanted = this.#acknowledged.length + count;
    await expect.poll(() => this.#acknowledged.length >= wanted || this.#log).toBe(true);
  }

  /** Lengthens the log by 64 KiB. Returns whether that was acknowledged. */
  writeBallast(): Promise<boolean> {
    return this.#send('PUT', 'kv/ballast', randomBytes(32 * 1024).toString('hex'));
  }

  /** Restarts both processes, and reads every acknowledged write back. */
  async expectAllAfterRestart(): Promise<void> {
    await this.restart();
    const keys = [...this.#acknowledged];
    const values = (await (await fetch(this.#url('local'))).json()) as Record<string, string>;
    expect(keys.filter((key) => values[key] !== `value of ${key}`)).toEqual([]);
  }

  show(): Promise<ReplicaStatus> {
    return new Operator(this.place).ask((admin) => admin.show('kv/n1'));
  }

  /** What the storage host has read from files and sockets, without its child processes. */
  async bytesRead(): Promise<number> {
    const tasks = `/proc/${this.#host?.child.pid}/task`;
    let bytes = 0;
    for (const task of await readdir(tasks)) {
      const counters = await readFile(`${tasks}/${task}/io`, 'utf8').catch(() => '');
      bytes += Number(/^rchar: (\d+)/.exec(counters)?.[1] ?? 0);
    }
    return bytes;
  }

  async #keepWriting(): Promise<void> {
    for (let i = 1; !this.#stopping.signal.aborted; i += 1) {
      if (await this.#send('PUT', `kv/k${i}`, `value of k${i}`)) this.#acknowledged.push(`k${i}`);
      if (this.takesSnapshots && i % writesPerSnapshot === 0)
        await this.#send('POST', 'snapshot', '');
      if (!this.writesNonstop) await delay(writeEveryMs);
    }
  }

  async #send(method: 'PUT' | 'POST', path: string, body: string): Promise<boolean> {
    const answer = await fetch(this.#url(path), { method, body }).catch(() => null);
    await answer?.arrayBuffer().catch(() => {});
    return answer?.ok === true;
  }

  #url(path: string): string {
    return `http://127.0.0.1:${this.#port + 1}/${path}`;
  }
}
