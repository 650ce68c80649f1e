/** A real Vault whose transit engine unseals other servers. It is sealed after each start. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { callMember } from '../../../activities/members/adapters/http-call.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { pathWith } from './server-cluster.ts';

export class TransitSeal {
  readonly address: string;
  readonly #dir: string;
  #server: ChildProcess | undefined;
  #key = '';
  #token = '';

  /** Call it in a test. */
  static async create(): Promise<TransitSeal> {
    const [dir, port] = [await mkdtemp(join(tmpdir(), 'quorumshift-seal-')), await freePorts(2)];
    const seal = new TransitSeal(dir, port);
    onTestFinished(async () => {
      await seal.kill();
      await rm(dir, { recursive: true });
    });
    const listener = { tcp: { address: `127.0.0.1:${port}`, tls_disable: true } };
    const storage = { file: { path: join(dir, 'data') } };
    await writeFile(
      join(dir, 'c.json'),
      JSON.stringify({ disable_mlock: true, listener, storage }),
    );
    await seal.start();
    const answer = await seal.#put('sys/init', { secret_shares: 1, secret_threshold: 1 });
    const { keys, root_token: token } = JSON.parse(answer) as {
      keys: [string];
      root_token: string;
    };
    [seal.#key, seal.#token] = [keys[0], token];
    await seal.unseal();
    await seal.#put('sys/mounts/transit', { type: 'transit' });
    await seal.#put('transit/keys/unseal', {});
    return seal;
  }

  private constructor(dir: string, port: number) {
    this.#dir = dir;
    this.address = `http://127.0.0.1:${port}`;
  }

  /** For the configuration of the servers that it unseals. */
  get stanza(): string {
    return `seal "transit" {
      address = "${this.address}"
      token = "${this.#token}"
      disable_renewal = "true"
      key_name = "unseal"
      mount_path = "transit/"
    }\n`;
  }

  async start(): Promise<void> {
    const env = { PATH: pathWith('vault'), HOME: this.#dir, DBUS_SESSION_BUS_ADDRESS: 'disabled:' };
    const args = ['server', `-config=${join(this.#dir, 'c.json')}`];
    const server = spawn(process.env[toolchains.vault] ?? '', args, { env });
    this.#server = server;
    let output = '';
    for (const stream of [server.stdout, server.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (output += text));
    const url = new URL(`${this.address}/v1/sys/seal-status`);
    await eventually('the seal listens', () => {
      if ((server.exitCode ?? server.signalCode) !== null)
        throw new Error(`the seal's Vault has exited: ${output}`);
      return callMember({ method: 'GET', url, timeoutMs: 10_000 }).catch(() => null);
    });
  }

  async unseal(): Promise<void> {
    await this.#put('sys/unseal', { key: this.#key });
  }

  async kill(): Promise<void> {
    if (this.#server?.kill('SIGKILL') === true) await once(this.#server, 'exit');
  }

  #put(path: string, json: object): Promise<string> {
    const secret = { header: 'X-Vault-Token', value: this.#token || 'none' };
    const url = new URL(`${this.address}/v1/${path}`);
    return callMember({ method: 'PUT', url, json, secret, timeoutMs: 60_000 });
  }
}
