/** A loop device that a cgroup limits as a cloud provider limits a volume. Needs root. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

import { cloudDisk } from '../storage/os/disk-reads.ts';

const cgroups = '/sys/fs/cgroup';

function run(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: 'utf8' }).trim();
}

export class LimitedDisk {
  readonly path: string;
  /** A process that writes its id to this file is limited, and so are its children. */
  readonly processes: string;
  readonly #device: string;
  readonly #undo: (() => unknown)[] = [];

  /** @param path a directory that does not exist yet, at which the disk is mounted */
  constructor(path: string, bytes: number) {
    const isUnified = existsSync(join(cgroups, 'cgroup.controllers'));
    const group = join(cgroups, isUnified ? '' : 'blkio', `quorumshift-bench-${process.pid}`);
    const image = `${path}.img`;
    [this.path, this.processes] = [path, join(group, 'cgroup.procs')];
    try {
      this.#undo.push(() => rmSync(image, { force: true }));
      run('truncate', '--size', String(bytes), image);
      run('mkfs.ext4', '-q', '-N', '4096', '-J', 'size=64', '-E', 'lazy_itable_init=0', image);
      const loop = run('losetup', '--find', '--show', image);
      this.#undo.push(() => run('losetup', '--detach', loop));
      this.#device = readFileSync(`/sys/block/${basename(loop)}/dev`, 'utf8').trim();
      run('mount', '--mkdir', loop, path);
      this.#undo.push(() => run('umount', '--lazy', path));
      mkdirSync(group);
      this.#undo.push(() => removeGroup(group));
      for (const [name, limit] of limits(isUnified))
        writeFileSync(join(group, name), `${this.#device} ${limit}`);
    } catch (error) {
      this.remove();
      throw error;
    }
    process.once('SIGINT', () => process.exit(130));
    process.once('exit', () => this.remove());
  }

  /** How many reads the disk has completed. */
  get reads(): number {
    return Number(
      readFileSync(`/sys/dev/block/${this.#device}/stat`, 'utf8').trim().split(/ +/)[0],
    );
  }

  /** Kills the processes that are still limited. */
  remove(): void {
    for (const undo of this.#undo.splice(0).toReversed()) undo();
  }
}

function removeGroup(group: string): void {
  const script =
    'while pids=$(cat "$0/cgroup.procs") && [ -n "$pids" ]; do kill -9 $pids; sleep 0.1; done';
  run('sh', '-c', script, group);
  rmdirSync(group);
}

function limits(isUnified: boolean): (readonly [file: string, limit: string])[] {
  const { readsPerSecond: iops, bytesPerSecond: bps } = cloudDisk;
  if (isUnified) return [['io.max', `rbps=${bps} wbps=${bps} riops=${iops} wiops=${iops}`]];
  return ['read', 'write'].flatMap((way) => [
    [`blkio.throttle.${way}_bps_device`, `${bps}`] as const,
    [`blkio.throttle.${way}_iops_device`, `${iops}`] as const,
  ]);
}
