/** Three real servers of Consul, Nomad or Vault, with mutual TLS and ACLs (examples/hashicorp). */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, mkdir, readdir, readFile, readlink, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';

import type { ProgramName } from '../../../core/raft/programs.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';

export const members = ['n1', 'n2', 'n3'] as const;

const run = promisify(execFile);
const client = 'examples/hashicorp/client.mjs';

/** PATH with the installed program. */
export function pathWith(program: ProgramName): string {
  return `${dirname(process.env[toolchains[program]] ?? '')}:${process.env['PATH']}`;
}

export class ServerCluster {
  readonly program: ProgramName;
  readonly dir: string;
  #port = 0;
  #writer: ChildProcess | undefined;

  constructor(program: ProgramName, dir: string) {
    this.program = program;
    this.dir = dir;
  }

  /** With the stand-in for systemctl. */
  get path(): string {
    return `${join(this.dir, 'bin')}:${pathWith(this.program)}`;
  }

  /** @param settings further HCL for each server */
  async start(settings = ''): Promise<void> {
    await this.#makeCertificate();
    for (const member of settings === '' ? [] : members) {
      await mkdir(join(this.dir, member, 'config'), { recursive: true });
      await writeFile(join(this.dir, member, 'config/test.hcl'), settings);
    }
    this.#port = await freePorts(10);
    await this.#script('up', this.program, String(this.#port));
  }

  /** The arguments of `quorumshift init` for this cluster. */
  initArguments(directory: string): string[] {
    const { program, dir } = this;
    const url = (i: number) => `https://127.0.0.1:${this.#port + 1 + i}`;
    const options = {
      url: url(1),
      'token-file': `${dir}/token`,
      'ca-file': `${dir}/tls/ca.pem`,
      'cert-file': `${dir}/tls/cert.pem`,
      'key-file': `${dir}/tls/key.pem`,
      'server-name': 'server.test',
      'raft-dir': this.raftDir('{member}'),
      'server-config': `${dir}/{member}/config${program === 'vault' ? '/server.hcl' : ''}`,
      unit: '{member}',
      'agent-dir': `${directory}/machines/{member}`,
      'agent-state-dir': `${dir}/{member}/state`,
      dir: directory,
    };
    // Vault reports the addresses itself.
    const urls =
      program === 'vault' ? [] : members.map((name, i) => `--member-url=${name}=${url(i)}`);
    const given = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    return ['init', program, ...given, ...urls];
  }

  raftDir(member: string): string {
    return join(this.dir, member, this.program === 'nomad' ? 'data/server/raft' : 'data/raft');
  }

  /** Writes until every server has taken a snapshot and cut its log. */
  async fill(count: number): Promise<void> {
    await run(process.execPath, [client, 'fill', this.dir, String(count)]);
    await eventually('every log is cut', async () =>
      (await this.logs()).every((log) => log.includes('compacting logs')),
    );
  }

  /** Writes and deletes large values, and then small ones until the logs are cut behind them. */
  async bloat(): Promise<void> {
    await run(process.execPath, [client, 'bloat', this.dir, '30']);
    await this.fill(550);
    const cuts = async () => (await this.logs()).map((log) => log.split('compacting logs').length);
    const before = await cuts();
    await this.fill(250);
    await eventually('every log is cut again', async () =>
      (await cuts()).every((count, i) => count > (before[i] ?? 0)),
    );
  }

  startWriting(): void {
    this.#writer = spawn(process.execPath, [client, 'write', this.dir], { stdio: 'inherit' });
  }

  async stopWriting(): Promise<void> {
    if (this.#writer?.kill() === true) await once(this.#writer, 'exit');
  }

  async acknowledged(): Promise<number> {
    return (await readFile(join(this.dir, 'writes'), 'utf8')).split('\n').length - 1;
  }

  /** @throws unless every server has every acknowledged write */
  async checkWrites(): Promise<void> {
    await run(process.execPath, [client, 'check', this.dir]);
  }

  async unseal(): Promise<void> {
    if (this.program === 'vault') await this.#script('unseal');
  }

  async systemctl(command: 'start' | 'stop', member: string): Promise<void> {
    await this.#script('systemctl', command, member);
  }

  async pidOf(member: string): Promise<number> {
    return Number(await readFile(join(this.dir, member, 'pid'), 'utf8'));
  }

  logs(): Promise<string[]> {
    return Promise.all(members.map((member) => readFile(join(this.dir, member, 'log'), 'utf8')));
  }

  /** For each server, the BoltDB file that its process has open in its Raft directory. */
  async openStores(): Promise<string[]> {
    const stores = members.map(async (member) => {
      const fds = `/proc/${await this.pidOf(member)}/fd`;
      const links = (await readdir(fds)).map((fd) => readlink(join(fds, fd)).catch(() => '/'));
      const paths = (await Promise.all(links)).map((path) => relative(this.raftDir(member), path));
      return paths.filter((path) => /^[^.].*\.db$/.test(path)).join(' ');
    });
    return Promise.all(stores);
  }

  async stop(): Promise<void> {
    await this.stopWriting();
    await this.#script('down');
  }

  async #script(command: string, ...args: string[]): Promise<void> {
    const env = { ...process.env, PATH: this.path };
    await run('examples/hashicorp/cluster.sh', [command, this.dir, ...args], { env });
  }

  /** It signs itself, and serves the servers and their clients. */
  async #makeCertificate(): Promise<void> {
    const tls = join(this.dir, 'tls');
    await mkdir(tls, { recursive: true });
    const made = 'req -x509 -newkey rsa:2048 -nodes -days 1 -keyout key.pem -out cert.pem';
    const names = '-subj /CN=test -addext subjectAltName=IP:127.0.0.1,DNS:server.test';
    await run('openssl', `${made} ${names}`.split(' '), { cwd: tls });
    await copyFile(join(tls, 'cert.pem'), join(tls, 'ca.pem'));
  }
}
