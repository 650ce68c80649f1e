/**
 * Machines and an operator's computer on a private network, which reaches nothing else. The
 * operator has this computer's files and programs, knows the machines by name and host key, and
 * logs in to them as `admin`, who may use sudo.
 */
import type { ChildProcess } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { Computer, holdNamespaces } from './computer.ts';
import { makeDiskDirectory, removeDiskDirectory } from './disk-directory.ts';
import { Machine, type MachineSpec } from './machine.ts';

const subnet = '10.77.0';

export class Operator extends Computer {
  readonly address = `${subnet}.100`;
  /** Its working directory. */
  readonly directory: string;
  readonly #holder: ChildProcess;

  constructor(holder: ChildProcess, directory: string) {
    super();
    this.#holder = holder;
    this.directory = directory;
  }

  command(...argv: string[]): [string, ...string[]] {
    return [
      'nsenter',
      '-t',
      `${this.#holder.pid}`,
      '-n',
      '-m',
      'env',
      '-C',
      this.directory,
      ...argv,
    ];
  }
}

export class Network {
  readonly operator: Operator;
  readonly machines: Machine[] = [];
  readonly #holders: ChildProcess[];

  static async start(names: readonly string[], shared: MachineSpec['shared']): Promise<Network> {
    const directory = await makeDiskDirectory();
    const network = new Network(await holdNamespaces('--net', '--mount'), directory);
    try {
      await network.#build(names, shared);
      return network;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  private constructor(holder: ChildProcess, directory: string) {
    this.operator = new Operator(holder, directory);
    this.#holders = [holder];
  }

  /** Drops all packets between the operator and a machine, or lets them pass again. */
  async setReachable({ address }: Machine, isReachable: boolean): Promise<void> {
    await this.operator.run(`ip route ${isReachable ? 'del' : 'add'} blackhole ${address}`);
  }

  endWithIt(child: ChildProcess): void {
    this.#holders.push(child);
  }

  async close(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.powerOff()));
    for (const holder of this.#holders) holder.kill();
    await removeDiskDirectory(this.operator.directory);
  }

  async #build(names: readonly string[], shared: MachineSpec['shared']): Promise<void> {
    const { operator, machines } = this;
    const { directory } = operator;
    const known = names.map((name, i) => `${subnet}.${i + 1} ${name}\n`).join('');
    const hosts = join(directory, 'hosts');
    await writeFile(hosts, `127.0.0.1 localhost\n${operator.address} operator\n${known}`);
    const options = [
      `IdentityFile ${directory}/id`,
      `UserKnownHostsFile ${directory}/known_hosts`,
      'StrictHostKeyChecking yes',
    ];
    await writeFile(join(directory, 'ssh_config'), `${options.join('\n')}\n`);
    const key = await operator.run(`
      ip link add lan address 02:00:00:00:00:01 up type bridge
      ip address add ${operator.address}/24 dev lan
      mount --bind hosts /etc/hosts
      mount --bind ssh_config /etc/ssh/ssh_config
      ssh-keygen -q -t ed25519 -N '' -C operator -f id
      cat id.pub`);
    for (const [i, name] of names.entries()) {
      const holder = await holdNamespaces('--net');
      this.#holders.push(holder);
      const [address, networkPid] = [`${subnet}.${i + 1}`, holder.pid ?? 0];
      await operator.run(`
        ip link add port${i} master lan up type veth peer name eth0 netns ${networkPid}
        nsenter -t ${networkPid} -n ip address add ${address}/24 dev eth0
        nsenter -t ${networkPid} -n ip link set eth0 up`);
      const spec = { name, address, networkPid, directory: join(directory, 'disks', name) };
      machines.push(new Machine({ ...spec, shared: { ...shared, '/etc/hosts': hosts } }));
    }
    const hostKeys = await Promise.all(machines.map((machine) => bootWithAdmin(machine, key)));
    await writeFile(join(directory, 'known_hosts'), hostKeys.join(''));
  }
}

/** @returns its line of `known_hosts` */
async function bootWithAdmin(machine: Machine, key: string): Promise<string> {
  await machine.boot();
  const hostKey = await machine.run(`
    useradd --create-home --shell /bin/bash admin
    echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
    install -d -o admin ~admin/.ssh
    echo '${key}' >~admin/.ssh/authorized_keys
    cat /etc/ssh/ssh_host_ed25519_key.pub`);
  await machine.until('test ! -e /run/nologin');
  return `${machine.name},${machine.address} ${hostKey}\n`;
}
