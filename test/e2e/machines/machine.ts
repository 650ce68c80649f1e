/** A server with its own root, address, systemd and sshd. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { Computer } from './computer.ts';

export interface MachineSpec {
  readonly name: string;
  readonly address: string;
  /** Holds what the machine writes. */
  readonly directory: string;
  /** A process in its network namespace. */
  readonly networkPid: number;
  /** Files or directories of this computer, by the path at which the machine can read them. */
  readonly shared: Readonly<Record<string, string>>;
}

const environment = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin', 'HOME=/root'];

export class Machine extends Computer {
  readonly name: string;
  readonly address: string;
  readonly #spec: MachineSpec;
  #booted: { readonly parent: ChildProcess; readonly cgroup: string } | null = null;
  #initPid = '';

  constructor(spec: MachineSpec) {
    super();
    this.name = spec.name;
    this.address = spec.address;
    this.#spec = spec;
  }

  command(...argv: string[]): [string, ...string[]] {
    if (this.#initPid === '') throw new Error(`${this.name} is off`);
    return ['nsenter', '-t', this.#initPid, '-a', '-r', '-w', 'env', '-i', ...environment, ...argv];
  }

  /** Resolves when systemd accepts commands and sshd runs. */
  async boot(): Promise<void> {
    const { name, directory, networkPid, shared } = this.#spec;
    const cgroups = execFileSync('findmnt', ['-nfo', 'TARGET', '-t', 'cgroup2']).toString().trim();
    const cgroup = join(cgroups, `quorumshift-test-${randomUUID()}`);
    const mounts = Object.entries(shared).map(([path, source]) => `${source}:${path}`);
    const base = process.env[toolchains.machines] ?? '';
    const boot = [resolve('test/e2e/machines/boot.sh'), base, directory, name, cgroup, ...mounts];
    const entered = ['--pdeathsig', 'KILL', 'nsenter', '-t', `${networkPid}`, '-n', ...boot];
    const parent = spawn('setpriv', entered, { stdio: ['ignore', 'ignore', 'inherit'] });
    this.#booted = { parent, cgroup };
    // Before the script has become systemd, its root is still that of this computer.
    this.#initPid = await eventually(`systemd of ${name}`, async () => {
      const pid = (
        await readFile(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8')
      ).trim();
      const program = await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '');
      return program === 'systemd\n' && pid;
    });
    await this.until('systemctl is-active ssh');
  }

  /** Repeats a script until it succeeds. */
  async until(script: string): Promise<void> {
    await this.run(
      `until said=$(${script} 2>&1); do [ $SECONDS -lt 180 ] || { echo "$said"; exit 1; }; sleep 0.3; done`,
    );
  }

  /** Kills all its processes at once. What they have written stays, synced or not. */
  async powerOff(): Promise<void> {
    if (this.#booted === null) return;
    const { parent, cgroup } = this.#booted;
    this.#booted = null;
    this.#initPid = '';
    parent.kill('SIGKILL');
    await eventually(`the end of ${this.name}`, async () =>
      (await readFile(join(cgroup, 'cgroup.events'), 'utf8')).includes('populated 0'),
    );
    execFileSync('find', [cgroup, '-depth', '-type', 'd', '-delete']);
  }

  /** Reboots, and copies its disks meanwhile. @returns a function that reverts to that copy */
  async snapshot(): Promise<() => Promise<void>> {
    const { directory } = this.#spec;
    await this.powerOff();
    execFileSync('cp', ['-a', directory, `${directory}-snapshot`]);
    await this.boot();
    return async () => {
      await this.powerOff();
      execFileSync('mv', [directory, `${directory}-discarded`]);
      execFileSync('mv', [`${directory}-snapshot`, directory]);
      await this.boot();
    };
  }

  async reboot(): Promise<void> {
    await this.powerOff();
    await this.boot();
  }
}
